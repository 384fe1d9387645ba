package user

import "testing"

func TestPasswordFiles(t *testing.T) {
	for content, want := range map[string]string{
		"secret":                              "secret",
		"secret\n":                            "secret",
		"secret\r\n":                          "secret",
		" p=a,\"ss\\ \n":                      " p=a,\"ss\\ ",
		"\xef\xbb\xbfgeheim ü\r\n":            "geheim ü",
		"\xff\xfes\x00e\x00c\x00\r\x00\n\x00": "sec",
	} {
		if got, err := parsePassword([]byte(content)); got != want || err != nil {
			t.Errorf("%q: %q, %v", content, got, err)
		}
	}
	for _, content := range []string{"", "\n", "\r\n", "\xef\xbb\xbf", "a\nb", "a\n\n", "a\x00b", "\xff", string(make([]byte, maxPasswordBytes+1))} {
		if got, err := parsePassword([]byte(content)); err == nil {
			t.Errorf("%q is accepted as %q", content[:min(len(content), 20)], got)
		}
	}
}
