package schemas

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/admin/schemas/schemastest"
	"github.com/gracchus-mq/gracchus/security/tlsconf/tlsconftest"
)

func TestTLSAndPassword(t *testing.T) {
	mock := schemastest.Start(t, true)
	trust, user := "schema.registry.ssl.truststore.location="+mock.CAFile, "basic.auth.user.info="+schemastest.UserInfo
	for want, properties := range map[string][]string{
		`"order-17" <nil>`:                      {trust, user},
		"has a certificate that is not trusted": {user},
		"needs a user and a password":           {trust},
		"refuses the user or the password":      {trust, "basic.auth.user.info=alice:other"},
	} {
		wantText(t, open(t, mock.URL, properties...).Decode(t.Context(), Place{}, mock.Records["avro-key"]), want)
	}
	inURL := strings.Replace(mock.URL, "//", "//alice:se%3Acret@", 1)
	wantText(t, open(t, inURL, trust).Decode(t.Context(), Place{}, mock.Records["avro-key"]), `"order-17" <nil>`)
}

func TestClientCertificate(t *testing.T) {
	mock := schemastest.Start(t, true)
	own := tlsconftest.NewCA(t, "clients").Issue(t, "console", nil)
	file := filepath.Join(t.TempDir(), "client.pem")
	if err := os.WriteFile(file, []byte(own.Key+own.Certificates), 0o600); err != nil {
		t.Fatal(err)
	}
	mock.Instead.Store(new(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if sent := r.TLS.PeerCertificates; len(sent) > 0 && sent[0].Subject.CommonName == "console" {
			fmt.Fprint(w, `{"schema":"\"string\""}`)
		}
	})))
	r := open(t, mock.URL, "schema.registry.ssl.truststore.location="+mock.CAFile, "schema.registry.ssl.keystore.location="+file, "schema.registry.ssl.keystore.type=PEM")
	wantText(t, r.Decode(t.Context(), Place{}, mock.Records["avro-key"]), `"order-17" <nil>`)
}

func TestChainOfReferences(t *testing.T) {
	mock := schemastest.Start(t, false)
	var fields strings.Builder
	for i := range 30 {
		fmt.Fprintf(&fields, `{"name":"f%d","type":"null"},`, i)
	}
	for id := int32(100); id < 200; id++ {
		s := schemastest.Schema{Schema: fmt.Sprintf(`{"type":"record","name":"R%d","fields":[%s{"name":"z","type":"null"}]}`, id, &fields)}
		if id > 100 {
			s.Schema = strings.Replace(s.Schema, `"z","type":"null"`, fmt.Sprintf(`"z","type":"R%d"`, id-1), 1)
			s.References = []schemastest.Reference{{Name: fmt.Sprintf("R%d", id-1), Subject: fmt.Sprintf("s%d", id-1), Version: 1}}
		}
		mock.Add(id, s)
	}
	r := open(t, mock.URL)
	wantText(t, r.Decode(t.Context(), Place{}, schemastest.Frame(103, "")), `"z":null}}}} <nil>`)
	wantText(t, r.Decode(t.Context(), Place{}, schemastest.Frame(190, "")), `"z":null`+strings.Repeat("}", 91)+" <nil>")
}

func TestContexts(t *testing.T) {
	mock := schemastest.Start(t, false)
	enum := func(name, symbol string) string {
		return fmt.Sprintf(`{"type":"enum","name":%q,"symbols":[%q]}`, name, symbol)
	}
	refer := func(subject string) []schemastest.Reference {
		return []schemastest.Reference{{Name: "E", Subject: subject, Version: 1}}
	}
	mock.Add(100, schemastest.Schema{Schema: enum("E", "default")})
	mock.AddInContext("shop", "s100", 1, schemastest.Schema{Schema: enum("E", "shop")})
	mock.AddInContext("shop", "orders-value", 100, schemastest.Schema{Schema: `"E"`, References: refer("s100")})
	mock.AddInContext("bank", "s100", 1, schemastest.Schema{Schema: enum("E", "bank")})
	mock.AddInContext("bank", "middle", 2, schemastest.Schema{Schema: `["E"]`, References: refer("s100")})
	mock.AddInContext("shop", "orders-key", 100, schemastest.Schema{Schema: `"E"`, References: refer(":.bank:middle")})
	r, record := open(t, mock.URL), schemastest.Frame(100, "\x00")
	for from, want := range map[Place]string{{Topic: "orders"}: `"shop"`, {Topic: "orders", IsKey: true}: `"bank"`, {Topic: "other"}: `"default"`} {
		wantText(t, r.Decode(t.Context(), from, record), fits(want))
	}

	for _, status := range []int{http.StatusNotFound, http.StatusForbidden} {
		mock.Instead.Store(new(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Has("subject") {
				http.Error(w, `{"message":"not with this subject"}`, status)
				return
			}
			fmt.Fprint(w, `{"schema":"\"int\""}`)
		})))
		wantText(t, open(t, mock.URL).Decode(t.Context(), Place{Topic: "orders"}, record), fits("0"))
	}
}

func TestBadResponses(t *testing.T) {
	mock, elsewhere := schemastest.Start(t, false), schemastest.Start(t, false)
	for want, handler := range map[string]http.HandlerFunc{
		"cannot be reached": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		"responds with 503": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(503) },
		"responds with 404": http.NotFound,
		"does not allow":    func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(403) },
		"that is no schema": func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<html>") },
		"configure that address": func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, elsewhere.URL+r.URL.Path, http.StatusFound)
		},
		"more than 1 MiB": func(w http.ResponseWriter, _ *http.Request) {
			for err := error(nil); err == nil; {
				_, err = w.Write(make([]byte, 64<<10))
			}
		},
	} {
		mock.Instead.Store(&handler)
		wantText(t, open(t, mock.URL).Decode(t.Context(), Place{}, mock.Records["avro"]), want)
	}
	if n := elsewhere.Requests.Load(); n != 0 {
		t.Errorf("%d requests followed a redirect", n)
	}
	mock.Instead.Store(new(http.HandlerFunc(http.NotFound)))
	wantText(t, open(t, mock.URL+","+elsewhere.URL).Decode(t.Context(), Place{}, mock.Records["avro-key"]), `"order-17" <nil>`)
}

func TestSlowRegistry(t *testing.T) {
	mock := schemastest.Start(t, false)
	mock.Hang()
	r := open(t, mock.URL, "schema.registry.timeout.ms=50")
	now := time.Now()
	r.now = func() time.Time { return now }
	for id := range int32(100) {
		wantText(t, r.Decode(t.Context(), Place{}, schemastest.Frame(1+id, "")), "did not respond within 50ms")
	}
	if n := mock.Requests.Load(); n > 1 {
		t.Errorf("records waited for %d requests, want one for all", n)
	}

	impatient, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	wantText(t, open(t, mock.URL).Decode(impatient, Place{}, mock.Records["avro"]), "the schema registry is slow")
}

func TestSchemasAreRemembered(t *testing.T) {
	mock := schemastest.Start(t, false)
	r := open(t, mock.URL)
	now := time.Now()
	r.now = func() time.Time { return now }
	var all sync.WaitGroup
	for range 20 {
		all.Go(func() {
			wantText(t, r.Decode(t.Context(), Place{}, mock.Records["avro-key"]), "order-17")
			wantText(t, r.Decode(t.Context(), Place{}, schemastest.Frame(99, "\x02")), "schema 99 is not in the registry")
		})
	}
	all.Wait()
	if n := mock.Requests.Load(); n != 2 {
		t.Errorf("%d requests for 2 schemas", n)
	}
	mock.Add(99, schemastest.Schema{Schema: `"int"`})
	now = now.Add(retryAfter)
	wantText(t, r.Decode(t.Context(), Place{}, schemastest.Frame(99, "\x02")), "1 <nil>")

	mock.Instead.Store(new(http.HandlerFunc(http.NotFound)))
	now = now.Add(keepFor)
	wantText(t, r.Decode(t.Context(), Place{}, mock.Records["avro-key"]), "order-17")
	wantText(t, r.Decode(t.Context(), Place{}, mock.Records["json"]), "responds with 404")
	mock.Instead.Store(nil)
	now = now.Add(retryAfter)
	wantText(t, r.Decode(t.Context(), Place{}, mock.Records["json"]), "Cornelia")

	for id := int32(100); id < 106; id++ {
		mock.Add(id, schemastest.Schema{Schema: `"int"` + strings.Repeat(" ", 900_000)})
		wantText(t, r.Decode(t.Context(), Place{}, schemastest.Frame(id, "\x02")), "1 <nil>")
	}
	if r.weight > maxCached {
		t.Errorf("it remembers %d bytes", r.weight)
	}
}

func TestJSONSchemaNeedsNoReference(t *testing.T) {
	mock := schemastest.Start(t, false)
	missing := []schemastest.Reference{{Name: "a.json", Subject: "gone", Version: 1}}
	mock.Add(100, schemastest.Schema{Type: "JSON", Schema: `{"$ref":"a.json"}`, References: missing})
	wantText(t, open(t, mock.URL).Decode(t.Context(), Place{}, schemastest.Frame(100, `{"a":1}`)), `{"a":1} <nil>`)
}

func TestBadReferences(t *testing.T) {
	mock := schemastest.Start(t, false)
	r := open(t, mock.URL)
	refer := func(id, to int32) {
		name := fmt.Sprintf("s%d", to)
		mock.Add(id, schemastest.Schema{Type: "PROTOBUF", Schema: `syntax="proto3"; import "` + name + `";`, References: []schemastest.Reference{{Name: name, Subject: name, Version: 1}}})
	}
	refer(100, 101)
	refer(101, 100)
	refer(102, 103)
	for id := int32(200); id < 400; id++ {
		refer(id, id+1)
	}
	for id, want := range map[int32]string{100: "imports itself", 102: `version 1 of the subject "s103", which is not in the registry`, 200: "more than 100 references"} {
		wantText(t, r.Decode(t.Context(), Place{}, schemastest.Frame(id, "\x00")), want)
	}
}
