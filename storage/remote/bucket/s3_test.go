package bucket

import (
	"bytes"
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/testkit/simnet"
	"github.com/gracchus-mq/gracchus/internal/testkit/traffic"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket/buckettest"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

const simulatedAddress = "store:9000"

func storeAt(endpoint string) remoteconfig.Store {
	store := buckettest.New().Store()
	store.S3.Endpoint = endpoint
	return store
}

// simulate serves a handler as the only host of a network in memory.
func simulate(t *testing.T, handler http.Handler) (remoteconfig.Store, Env) {
	network := simnet.New(1)
	listener, err := network.Process("store").Listen(simulatedAddress)
	check(t, err)
	server := &http.Server{Handler: handler}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	return storeAt("http://" + simulatedAddress), Env{Dial: network.Process("broker").Dial}
}

func simulatedBucket(t *testing.T, handler http.HandlerFunc) Bucket {
	store, env := simulate(t, handler)
	return open(t, store, env)
}

func inBubble(t *testing.T, name any, test func(*testing.T, *buckettest.Server)) {
	t.Run(fmt.Sprint(name), func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, buckettest.New()) }) })
}

func wantNoUploads(t *testing.T, server *buckettest.Server) {
	t.Helper()
	if uploads := server.Uploads(); len(uploads) > 0 {
		t.Errorf("unfinished uploads: %q", uploads)
	}
}

// failNth makes one request fail.
func failNth(server *buckettest.Server, n int, fault buckettest.Fault) {
	server.Inject(func(*http.Request) buckettest.Fault {
		if n--; n == 0 {
			return fault
		}
		return buckettest.None
	})
}

func TestLastingFaults(t *testing.T) {
	for _, c := range []struct {
		fault    buckettest.Fault
		allCalls bool
		kind     error
		text     string
		seconds  time.Duration
	}{
		{buckettest.Away, true, nil, "s3://tiered/key", 2},
		{buckettest.Busy, true, nil, "SlowDown", 2},
		{buckettest.Hang, true, nil, "no progress", 32},
		{buckettest.Denied, true, ErrDenied, "credentials from the settings", 1},
		{buckettest.Cut, false, nil, "middle of the response", 1},
		{buckettest.Stall, false, nil, "no progress for 10s", 11},
		{buckettest.Missing, false, ErrNotFound, "key", 1},
		{buckettest.IgnoreRange, false, nil, "ignores the header Range", 1},
	} {
		inBubble(t, c.fault, func(t *testing.T, server *buckettest.Server) {
			b, data, begin := simulatedBucket(t, server.ServeHTTP), randomBytes(100), time.Now()
			server.SetObject("key", data)
			server.SetFault(c.fault)
			_, err := get(t.Context(), b, "key", 10, 50)
			wantError(t, err, c.kind, c.text)
			if took := time.Since(begin); took > c.seconds*time.Second || server.Requests() > attempts {
				t.Errorf("the failure took %v and %d requests", took, server.Requests())
			}
			if c.allCalls {
				for _, err := range allCalls(t.Context(), b, "key") {
					wantError(t, err, c.kind, c.text)
				}
			}
			time.Sleep(time.Second) // the server sees that the client has left
			server.SetFault(buckettest.None)
			wantObject(t, b, "key", data)
		})
	}
}

func TestOneFaultInAMultipartUpload(t *testing.T) {
	const requests = 4 // create, two parts, complete
	data := randomBytes(testPartBytes + 10)
	for _, fault := range []buckettest.Fault{buckettest.Away, buckettest.Busy, buckettest.Hang, buckettest.Denied, buckettest.LostResponse, buckettest.DamagedUpload} {
		for n := 1; n <= requests; n++ {
			inBubble(t, fmt.Sprint(fault, n), func(t *testing.T, server *buckettest.Server) {
				b := simulatedBucket(t, server.ServeHTTP)
				failNth(server, n, fault)
				switch err := put(t.Context(), b, "key", data); {
				case fault == buckettest.Denied:
					wantError(t, err, ErrDenied, "key")
					wantKeys(t, b, "")
				case fault == buckettest.LostResponse && n == requests:
					wantError(t, err, nil, "NoSuchUpload")
				default:
					check(t, err)
					wantObject(t, b, "key", data)
				}
				wantNoUploads(t, server)
			})
		}
	}
}

func TestUnfinishedUploadsAreAborted(t *testing.T) {
	data := randomBytes(testPartBytes + 1)
	inBubble(t, "by Put", func(t *testing.T, server *buckettest.Server) {
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		failNth(server, 3, buckettest.Hang)
		wantError(t, put(ctx, simulatedBucket(t, server.ServeHTTP), "key", data), context.Canceled, "key")
		wantNoUploads(t, server)
	})
	inBubble(t, "later", func(t *testing.T, server *buckettest.Server) {
		b := simulatedBucket(t, func(w http.ResponseWriter, r *http.Request) {
			r.URL.RawQuery = strings.Replace(r.URL.RawQuery, "max-uploads=1000", "max-uploads=2", 1)
			server.ServeHTTP(w, r)
		})
		server.Inject(func(r *http.Request) buckettest.Fault {
			if r.Method == http.MethodPost {
				return buckettest.None
			}
			return buckettest.Denied
		})
		for _, key := range []string{"a/1", "a/2", "a/3", "b/1"} {
			wantError(t, put(t.Context(), b, key, data), ErrDenied, key)
		}
		server.Inject(nil)
		check(t, b.AbortUploads(t.Context(), "a/"))
		if got := server.Uploads(); !slices.Equal(got, []string{"b/1"}) {
			t.Errorf("the uploads %q are left", got)
		}
	})
}

// AWS wants the algorithm when an upload is created, and each part's checksum again when it is completed.
func TestRequestsOfAnUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := buckettest.New()
		store, env := simulate(t, server)
		store.S3.PartBytes, store.S3.StorageClass = 9, "STANDARD_IA"
		var got []string
		server.Inject(func(r *http.Request) buckettest.Fault {
			body, _ := io.ReadAll(r.Body)
			r.Body = io.NopCloser(bytes.NewReader(body))
			h := r.Header.Get
			got = append(got, fmt.Sprintf("%s %s %s %d", r.Method, h("X-Amz-Storage-Class"), h("X-Amz-Checksum-Algorithm")+h(crcHeader)+h("Content-Md5"),
				bytes.Count(body, []byte("<ChecksumCRC32C>4waSgw==<"))))
			if r.Method == http.MethodPut && (h("X-Amz-Content-Sha256") != "UNSIGNED-PAYLOAD" || !strings.Contains(h("Authorization"), "checksum-crc32c")) {
				t.Errorf("the checksum must be signed instead of the body: %v", r.Header)
			}
			return buckettest.None
		})
		b := open(t, store, env)
		check(t, errors.Join(put(t.Context(), b, "one", []byte("123456789")), put(t.Context(), b, "two", []byte("123456789123456789"))))
		if want := []string{"PUT STANDARD_IA 4waSgw== 0", "POST STANDARD_IA CRC32C 0", "PUT  4waSgw== 0", "PUT  4waSgw== 0", "POST   2"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestEveryStoreDetectsDamagedUploads(t *testing.T) {
	for _, crc := range []string{"checked", "ignored", "refused"} {
		for _, size := range []int{10, testPartBytes + 10} {
			inBubble(t, fmt.Sprint(crc, size), func(t *testing.T, server *buckettest.Server) {
				b := simulatedBucket(t, func(w http.ResponseWriter, r *http.Request) {
					if crc == "refused" && r.Header.Get(crcHeader)+r.Header.Get("X-Amz-Checksum-Algorithm") != "" {
						buckettest.Refuse(w, http.StatusNotImplemented, "NotImplemented", "unknown header")
						return
					}
					if crc == "ignored" {
						r.Header.Del(crcHeader)
					}
					server.ServeHTTP(w, r)
				})
				server.SetFault(buckettest.DamagedUpload)
				wantError(t, put(t.Context(), b, "key", randomBytes(size)), nil, "BadDigest")
				server.SetFault(buckettest.None)
				check(t, put(t.Context(), b, "key", randomBytes(size)))
				wantObject(t, b, "key", randomBytes(size))
			})
		}
	}
}

// The file is larger than the buffers of the sockets, so the first attempts end in the middle of it.
func TestFileIsSentAgainAfterAnEarlyEnd(t *testing.T) {
	server, data := buckettest.New(), randomBytes(12<<20)
	var requests atomic.Int32
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch requests.Add(1) {
		case 1:
			buckettest.Refuse(w, http.StatusServiceUnavailable, "SlowDown", "")
		case 2:
			panic(http.ErrAbortHandler)
		default:
			server.ServeHTTP(w, r)
		}
	}))
	defer front.Close()
	store := storeAt(front.URL)
	store.S3.PartBytes = defaultPartBytes
	check(t, open(t, store, Env{}).Put(t.Context(), "key", fileSection(t, data), int64(len(data))))
	if !bytes.Equal(server.Object("key"), data) || requests.Load() != 3 {
		t.Errorf("the object differs, or took %d requests", requests.Load())
	}
}

func TestTimeouts(t *testing.T) {
	inBubble(t, "settings", func(t *testing.T, server *buckettest.Server) {
		store, env := simulate(t, server)
		server.SetFault(buckettest.Hang)
		store.S3.AttemptTimeout = time.Second
		for _, err := range allCalls(t.Context(), open(t, store, env), "key") {
			wantError(t, err, nil, "1s (s3.api.call.attempt.timeout)")
		}
		store.S3.CallTimeout = 2 * time.Second
		for _, err := range allCalls(t.Context(), open(t, store, env), "key") {
			wantError(t, err, nil, "2s (s3.api.call.timeout)")
		}
	})
	inBubble(t, "a reader may pause", func(t *testing.T, server *buckettest.Server) {
		store, env := simulate(t, server)
		store.S3.AttemptTimeout, store.S3.CallTimeout = time.Second, time.Second
		server.SetObject("key", randomBytes(30_000))
		body, err := open(t, store, env).GetRange(t.Context(), "key", 0, -1)
		check(t, err)
		defer body.Close()
		for range 3 {
			time.Sleep(time.Minute)
			_, err := io.CopyN(io.Discard, body, 10_000)
			check(t, err)
		}
	})
}

func TestStrangeResponses(t *testing.T) {
	for _, c := range []struct {
		status int
		body   string
		kind   error
		text   string
	}{
		{404, "<Error><Code>NoSuchBucket</Code></Error>", ErrNoBucket, "create it"},
		{404, "404 page not found", nil, "check the endpoint"},
		{400, "<Error><Code>ExpiredToken</Code><Message>hush has expired</Message></Error>", ErrDenied, "[hidden] has expired"},
		{400, "<Error><Code>AuthorizationHeaderMalformed</Code><Region>eu-west-3</Region></Error>", nil, `region to "eu-west-3"`},
		{403, "<Error><Code>RequestTimeTooSkewed</Code></Error>", ErrDenied, "clock"},
		{502, "<html>X-Amz-Security-Token: hush</html>", nil, "502 Bad Gateway"},
		{200, "<html>Welcome</html>", nil, "check the endpoint"},
	} {
		inBubble(t, c.text, func(t *testing.T, _ *buckettest.Server) {
			store, env := simulate(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(c.status)
				fmt.Fprint(w, c.body)
			}))
			store.S3.SessionToken = "hush"
			for _, err := range allCalls(t.Context(), open(t, store, env), "key") {
				wantError(t, err, c.kind, c.text)
			}
		})
	}
	inBubble(t, "no ETag", func(t *testing.T, _ *buckettest.Server) {
		b := simulatedBucket(t, func(http.ResponseWriter, *http.Request) {})
		wantError(t, put(t.Context(), b, "key", []byte("x")), nil, "check the endpoint")
	})
	inBubble(t, "endless", func(t *testing.T, _ *buckettest.Server) {
		body := &responseBody{io.NopCloser(bytes.NewReader(randomBytes(11))), startWatchdog(t.Context(), time.Second), 10}
		defer body.Close()
		_, err := io.ReadAll(body)
		wantError(t, err, nil, "more than")
	})
}

func TestListingHasAllPagesOrFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := buckettest.New()
		b := simulatedBucket(t, server.ServeHTTP)
		for i := range 1001 {
			server.SetObject(fmt.Sprint(i), nil)
		}
		failNth(server, 2, buckettest.Busy)
		wantKeys(t, b, "", server.Keys()...)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var last error
		for _, last = range b.List(ctx, "") {
			cancel()
		}
		wantError(t, last, context.Canceled, "cannot list")
	})
}

func TestParallelReadsKeepTheirConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := buckettest.New()
		server.SetObject("key", randomBytes(10_000))
		server.SetDelay(time.Second)
		store, env := simulate(t, server)
		var dials atomic.Int32
		b := open(t, store, Env{Dial: func(ctx context.Context, address string) (net.Conn, error) {
			dials.Add(1)
			return env.Dial(ctx, address)
		}})
		for range 2 {
			var wg sync.WaitGroup
			for range 64 {
				wg.Go(func() { _, _ = get(t.Context(), b, "key", 1, 9000) })
			}
			wg.Wait()
		}
		if dials.Load() != 64 || server.Requests() != 128 {
			t.Errorf("%d requests took %d connections", server.Requests(), dials.Load())
		}
	})
}

func TestCertificates(t *testing.T) {
	server := httptest.NewUnstartedServer(buckettest.New())
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	store, env := storeAt(server.URL), Env{FS: vfstest.NewMem()}
	upload := func() error {
		return open(t, store, env).Put(t.Context(), "key", fileSection(t, randomBytes(9000)), 9000)
	}
	wantError(t, upload(), nil, "AWS_CA_BUNDLE")
	store.S3.SkipCertificateCheck = true
	check(t, upload())

	store.S3.SkipCertificateCheck = false
	bundle := t.TempDir() + "/ca.pem"
	t.Setenv("AWS_CA_BUNDLE", bundle)
	check(t, vfs.WriteFile(vfs.OS(), bundle, server.Certificate().Raw, false))
	_, err := Open(store, env)
	wantError(t, err, nil, "no certificate in PEM format")
	text := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	check(t, vfs.WriteFile(vfs.OS(), bundle, []byte("\ufeff"+strings.ReplaceAll(text, "\n", "\r\n")), false))
	check(t, upload())
}

func TestEndpoints(t *testing.T) {
	for _, endpoint := range []string{"store:9000", "ftp://store", "http://store/path", "http://user:hush@store", "http://"} {
		_, err := Open(storeAt(endpoint), Env{})
		wantError(t, err, nil, "the endpoint must be")
	}
	var settings remoteconfig.S3
	want := func(want string) {
		t.Helper()
		if u, region, err := locate(settings); err != nil || u.String()+" "+region != want {
			t.Errorf("got %v %s (%v), want %s", u, region, err, want)
		}
	}
	want("https://s3.amazonaws.com ")
	t.Setenv("AWS_ENDPOINT_URL", "http://all/")
	want("http://all us-east-1")
	setEnv(t, "AWS_CONFIG_FILE=[default]\nregion = profile\ns3 =\n  region = nested")
	want("http://all profile")
	setEnv(t, "AWS_ENDPOINT_URL_S3=http://s3", "AWS_REGION=variable")
	want("http://s3 variable")
	settings.Endpoint, settings.Region = "https://setting:1", "setting"
	want("https://setting:1 setting")
}

func TestProxyAndPathStyle(t *testing.T) {
	for pathStyle, want := range map[bool]string{true: "http://far.test/tiered/key", false: "http://tiered.far.test/key"} {
		synctest.Test(t, func(t *testing.T) {
			store, env := simulate(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.RequestURI != want {
					t.Errorf("the proxy got %s, want %s", r.RequestURI, want)
				}
				w.WriteHeader(http.StatusNoContent)
			}))
			store.S3.Endpoint, store.S3.PathStyle = "http://far.test", &pathStyle
			check(t, open(t, store, env).Delete(t.Context(), "key"))
		})
	}
}

func FuzzContentRange(f *testing.F) {
	for _, line := range traffic.Lines(f, "testdata/ranges.txt") {
		f.Add(line[2])
	}
	for _, seed := range []string{"bytes 10-19/100", "bytes 0-19/100", "bytes 11-20/100", "bytes 10-15/100", "bytes 10-19/-1", "bytes */100", ""} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, header string) {
		if n, err := responseLength(header, 100, 10, 10); err == nil && (n != 10 || !strings.Contains(header, "10-") || strings.HasPrefix(header, "bytes 10-15/")) {
			t.Errorf("accepted %d bytes", n)
		}
	})
}

// BenchmarkS3 includes a server that does nothing but move the bytes.
func BenchmarkS3(b *testing.B) {
	data := randomBytes(defaultPartBytes)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = copyAll(io.Discard, r.Body)
		w.Header().Set("ETag", "tag")
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		if r.Method == http.MethodGet {
			w.Header().Set("Content-Length", fmt.Sprint(len(data)))
			_, _ = w.Write(data)
		}
	}))
	defer server.Close()
	store, file := storeAt(server.URL), fileSection(b, data)
	store.S3.PartBytes = defaultPartBytes
	s3 := open(b, store, Env{})
	b.Run("upload", func(b *testing.B) {
		b.SetBytes(file.Size())
		for b.Loop() {
			check(b, s3.Put(b.Context(), "key", rewound(file), file.Size()))
		}
	})
	b.Run("read", func(b *testing.B) {
		b.SetBytes(file.Size())
		for b.Loop() {
			body, err := s3.GetRange(b.Context(), "key", 0, -1)
			check(b, err)
			_, err = copyAll(io.Discard, body)
			check(b, errors.Join(err, body.Close()))
		}
	})
}
