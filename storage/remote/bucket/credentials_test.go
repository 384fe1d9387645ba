package bucket

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// setEnv sets variables. The value of one that ends with _FILE is the content of its file.
func setEnv(t *testing.T, variables ...string) {
	for _, variable := range variables {
		name, value, _ := strings.Cut(variable, "=")
		if strings.HasSuffix(name, "_FILE") {
			file := filepath.Join(t.TempDir(), "file")
			check(t, os.WriteFile(file, []byte(value), 0o600))
			value = file
		}
		t.Setenv(name, value)
	}
}

// cloud imitates the services that give out credentials, and a store that notes who deletes an object.
type cloud struct {
	down   atomic.Bool
	issued atomic.Int32
	signer atomic.Value
}

func (c *cloud) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	const asJSON = `{"Code": "Success", "AccessKeyId": "%s%d", "SecretAccessKey": "hush", "Token": "+token", "Expiration": %q}`
	const asXML = `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult>
		<Credentials><AccessKeyId>%s%d</AccessKeyId><SecretAccessKey>hush</SecretAccessKey><SessionToken>+token</SessionToken>
		<Expiration>%s</Expiration></Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`
	issue := func(format, id string) {
		fmt.Fprintf(w, format, id, c.issued.Add(1), time.Now().Add(time.Hour).Format(time.RFC3339))
	}
	switch {
	case r.Method == http.MethodDelete:
		id, _, _ := strings.Cut(strings.TrimPrefix(r.Header.Get("Authorization"), "AWS4-HMAC-SHA256 Credential="), "/")
		c.signer.Store(id + r.Header.Get("X-Amz-Security-Token"))
		w.WriteHeader(http.StatusNoContent)
	case c.down.Load():
		w.WriteHeader(http.StatusInternalServerError)
	case r.FormValue("WebIdentityToken") == "jwt" && r.FormValue("RoleArn") == "arn":
		issue(asXML, "web")
	case r.URL.Path == "/container" && r.Header.Get("Authorization") == "pod":
		issue(asJSON, "container")
	case strings.HasSuffix(r.URL.Path, "/role"):
		issue(asJSON, "instance")
	default:
		fmt.Fprint(w, "role") // the instance's token, and its list of roles
	}
}

func (c *cloud) simulate(t *testing.T) (remoteconfig.Store, Env) {
	store, env := simulate(t, c)
	store.S3.AccessKeyID, store.S3.SecretAccessKey = "", ""
	return store, env
}

func (c *cloud) wantSigner(t *testing.T, b Bucket, want string) {
	t.Helper()
	check(t, b.Delete(t.Context(), "key"))
	if got := c.signer.Load(); got != want {
		t.Fatalf("%q has signed the request, want %q", got, want)
	}
}

var instanceRole = []string{"AWS_EC2_METADATA_SERVICE_ENDPOINT=http://" + simulatedAddress, "AWS_EC2_METADATA_DISABLED=false"}

// Each step adds a source that takes precedence.
func TestOrderOfCredentials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c cloud
		store, env := c.simulate(t)
		step := func(want string, variables ...string) {
			t.Helper()
			setEnv(t, variables...)
			issued := c.issued.Load()
			b := open(t, store, env)
			if c.issued.Load() != issued {
				t.Error("Open has used the network")
			}
			c.wantSigner(t, b, want)
		}
		step("instance1+token", instanceRole...)
		step("container2+token", "AWS_CONTAINER_CREDENTIALS_FULL_URI="+store.S3.Endpoint+"/container", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=pod")
		step("shared", "AWS_SHARED_CREDENTIALS_FILE=\ufeff[default]\r\naws_access_key_id = shared\r\naws_secret_access_key = hush\r\n")
		step("process", "AWS_PROFILE=p", "AWS_CONFIG_FILE=[profile p]\ncredential_process=echo "+`{"AccessKeyId":"process","SecretAccessKey":"hush"}`)
		step("named", "AWS_PROFILE=p", "AWS_CONFIG_FILE=[profile p]\naws_access_key_id=named\naws_secret_access_key=hush")
		step("web3+token", "AWS_WEB_IDENTITY_TOKEN_FILE=jwt", "AWS_ROLE_ARN=arn", "AWS_ENDPOINT_URL_STS="+store.S3.Endpoint)
		step("variable+session", "AWS_ACCESS_KEY_ID=variable\n", "AWS_SECRET_ACCESS_KEY=hush", "AWS_SESSION_TOKEN=+session")
		store.S3.Provider = remoteconfig.Profile
		step("named")
		store.S3.Provider = remoteconfig.Instance
		_, err := Open(store, env)
		wantError(t, err, nil, "does not match the environment")
		store.S3.AccessKeyID, store.S3.SecretAccessKey = "setting", "hush"
		step("setting")
	})
}

func TestOpenRefusesMissingCredentials(t *testing.T) {
	for _, c := range []struct {
		variable string
		kind     error
		text     string
	}{
		{"AWS_EC2_METADATA_DISABLED=TRUE", ErrDenied, "set AWS_ACCESS_KEY_ID"},
		{"AWS_SECRET_ACCESS_KEY=hush", ErrDenied, "is missing"},
		{"AWS_PROFILE=typo", nil, "profile typo is missing"},
		{"AWS_CONFIG_FILE=[default]\nrole_arn=arn", nil, "role_arn"},
		{"AWS_SHARED_CREDENTIALS_FILE=[default]\nhush\n", nil, "INI format"},
	} {
		t.Run(c.text, func(t *testing.T) {
			setEnv(t, c.variable)
			_, err := Open(new(cloud).simulate(t))
			wantError(t, err, c.kind, c.text)
		})
	}
}

func TestRoleIsRenewedAndOutlastsItsService(t *testing.T) {
	setEnv(t, instanceRole...)
	synctest.Test(t, func(t *testing.T) {
		var c cloud
		store, env := c.simulate(t)
		b := open(t, store, env)
		for _, want := range []string{"instance1+token", "instance1+token", "instance2+token"} {
			c.wantSigner(t, b, want)
			time.Sleep(20 * time.Minute)
		}
		c.down.Store(true)
		time.Sleep(30 * time.Minute)
		c.wantSigner(t, b, "instance2+token")
		time.Sleep(11 * time.Minute)
		for _, err := range allCalls(t.Context(), b, "key") {
			wantError(t, err, ErrDenied, "set AWS_ACCESS_KEY_ID")
		}
		c.down.Store(false)
		time.Sleep(time.Second)
		c.wantSigner(t, b, "instance3+token")
	})
}

func TestRoleIsNotAskedThroughAProxy(t *testing.T) {
	setEnv(t, "AWS_EC2_METADATA_SERVICE_ENDPOINT=http://far.test", "AWS_EC2_METADATA_DISABLED=false")
	synctest.Test(t, func(t *testing.T) {
		store, env := new(cloud).simulate(t)
		wantError(t, open(t, store, env).Delete(t.Context(), "key"), ErrDenied, "the instance's role")
	})
}

func TestCredentialsFileRotates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c cloud
		store, env := c.simulate(t)
		store.S3.CredentialsFile, env.FS = "/keys", vfstest.NewMem()
		write := func(text string) {
			check(t, vfs.WriteFile(env.FS, "/keys", []byte(text), false))
			time.Sleep(reloadInterval)
		}
		write("[default]\naws_secret_access_key=hush")
		_, err := Open(store, env)
		wantError(t, err, ErrDenied, "properties file with aws.access.key.id")
		write("\ufeffaws.access.key.id=old \r\naws.secret.access.key=hush\r\n")
		b := open(t, store, env)
		write("aws.access.key.id=half")
		c.wantSigner(t, b, "old")
		write("rsm.config.storage.aws.access.key.id=new\naws.secret.access.key=hush\naws.session.token=+token")
		c.wantSigner(t, b, "new+token")
	})
}
