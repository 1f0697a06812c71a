package s3

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node/backup/internal/s3/s3test"
)

const awsConfig = "\ufeff# as Windows saves it\r\n[default]\r\nregion = eu-west-3 # Paris\r\n" + `
[profile plain]
endpoint_url="http://plain:9000/a/b"
[profile  both]
services = mine
endpoint_url = http://profile
Region: us-west-2
[services mine]
dynamodb =
  endpoint_url = http://dynamodb
s3 =
  endpoint_url = http://services
[profile other]
services = other
endpoint_url = http://profile
[services other]
sts =
	endpoint_url = http://sts
[profile plugin]
s3 =
  endpoint_url = http://plugin
region = fr-par
[profile lost]
services = nowhere
[unnamed]
region = x
`

func TestAWSSettings(t *testing.T) {
	config, credentials := textFile(t, awsConfig), textFile(t, "[keys]\nregion = cn-north-1\n")
	for variables, want := range map[string]string{
		"":                           "https://s3.eu-west-3.amazonaws.com eu-west-3",
		"AWS_CONFIG_FILE /dev/null":  "https://s3.amazonaws.com ",
		"AWS_DEFAULT_REGION a":       "https://s3.a.amazonaws.com a",
		"AWS_USE_FIPS_ENDPOINT true": "https://s3-fips.eu-west-3.amazonaws.com eu-west-3",
		"AWS_PROFILE keys":           "https://s3.cn-north-1.amazonaws.com.cn cn-north-1",
		"AWS_DEFAULT_PROFILE plain":  "http://plain:9000/a/b ",
		"AWS_PROFILE both":           "http://services us-west-2",
		"AWS_PROFILE other":          "http://profile ",
		"AWS_PROFILE plugin":         "http://plugin fr-par",
		"AWS_PROFILE lost":           "there is no section [services nowhere] in " + config + " or " + credentials,
		"AWS_PROFILE unnamed":        "there is no profile unnamed in " + config + " or " + credentials,
		"AWS_ENDPOINT_URL host:9000": `AWS_ENDPOINT_URL is not a URL such as https://HOST:PORT: "host:9000"`,

		"AWS_PROFILE both AWS_ENDPOINT_URL http://all AWS_REGION a AWS_DEFAULT_REGION b": "http://all a",
		"AWS_ENDPOINT_URL http://all AWS_ENDPOINT_URL_S3 http://s3":                      "http://s3 eu-west-3",
		"AWS_PROFILE plain AWS_IGNORE_CONFIGURED_ENDPOINT_URLS TRUE":                     "https://s3.amazonaws.com ",
	} {
		files := []string{"AWS_CONFIG_FILE", config, "AWS_SHARED_CREDENTIALS_FILE", credentials}
		s3test.SetAWS(t, append(files, strings.Fields(variables)...)...)
		a, err := readAWS()
		got := fmt.Sprint(err)
		if err == nil {
			u, err := a.endpoint("s3")
			got = fmt.Sprint(err)
			if err == nil {
				got = u.String() + " " + a.region()
			}
		}
		if got != want {
			t.Errorf("%s:\ngot  %s\nwant %s", variables, got, want)
		}
	}
	for text, want := range map[string]string{
		"[default]\nsecret\n": ", line 2: the line is neither [SECTION] nor", "[\x00d\x00": "UTF-16",
		"[default]\ns3 =\n\n  secret\n": ", line 4: the line is indented below an empty setting",

		"[default]\nendpoint_url = http://a\n  aws_session_token = secret\n": "the line below endpoint_url is indented",
	} {
		s3test.SetAWS(t, "AWS_SHARED_CREDENTIALS_FILE", textFile(t, text))
		if _, err := readAWS(); !strings.Contains(fmt.Sprint(err), want) ||
			strings.Contains(fmt.Sprint(err), "secret") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestCommentsAndIndentationChangeNoAWSSetting(t *testing.T) {
	for _, text := range []string{
		"[default]\nregion = a\t# Paris\n",
		"[default]\nregion = a ; not b # nor c\n",
		"[default] # was [old]\nregion = a\n",
		"[default]\nregion = a\ns3 = # tuning\n  region = nested\n",
		"[default]\n  aws_session_token =\n\n  region = a\n",
		"\t[default]\n\ts3 =\n\t\tregion = nested\n\tregion = a\n",
		"  [profile other]\n  output =\n  [default]\nregion = a\ns3 =\n  region = nested\n",
	} {
		s3test.SetAWS(t, "AWS_CONFIG_FILE", textFile(t, text))
		if a, err := readAWS(); err != nil || a.region() != "a" {
			t.Errorf("%q: got %+v, %v, want the region a", text, a, err)
		}
	}
}

var authorization = regexp.MustCompile(`Credential=(.*?)/(.*), ?SignedHeaders=(.*), ?Signature=(.*)`)

// signedBy verifies the AWS Signature Version 4 of a request. It returns the access key and the region, or empty
// strings if the signature is wrong.
func signedBy(r *http.Request, secret string) (key, region string) {
	m := authorization.FindStringSubmatch(r.Header.Get("Authorization"))
	if m == nil {
		return "", ""
	}
	r.Header.Set("Host", r.Host)
	text := r.Method + "\n" + r.URL.EscapedPath() + "\n" + strings.ReplaceAll(r.URL.Query().Encode(), "+", "%20") + "\n"
	for name := range strings.SplitSeq(m[3], ";") {
		text += name + ":" + r.Header.Get(name) + "\n"
	}
	text += "\n" + m[3] + "\n" + r.Header.Get("X-Amz-Content-Sha256")
	text = fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", r.Header.Get("X-Amz-Date"), m[2], sha256.Sum256([]byte(text)))
	sum, scope := []byte("AWS4"+secret), strings.Split(m[2], "/")
	for _, word := range append(scope, text) {
		h := hmac.New(sha256.New, sum)
		h.Write([]byte(word))
		sum = h.Sum(nil)
	}
	if fmt.Sprintf("%x", sum) != m[4] {
		return "", ""
	}
	return m[1], scope[1]
}

func TestS3SupportsEndpointPathAndCustomCA(t *testing.T) {
	server := s3test.NewBucket(t, func(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
		if key, _ := signedBy(r, "secret"); key != "key" || r.Header.Get("X-Amz-Security-Token") != "token" {
			s3test.ReplyError(w, r, http.StatusForbidden, "SignatureDoesNotMatch", "the signature is wrong")
			return
		}
		http.StripPrefix("/storage/v1/s3", s3).ServeHTTP(w, r)
	})
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	s3test.SetAWS(t, "AWS_ENDPOINT_URL_S3", server.URL+"/storage/v1/s3/", "AWS_SESSION_TOKEN", "token")
	if _, err := mustOpenS3(t).List(t.Context(), ""); !strings.HasSuffix(fmt.Sprint(err), "unknown authority") {
		t.Errorf("without the authority: %v", err)
	}
	t.Setenv("AWS_CA_BUNDLE", textFile(t, "no certificate"))
	if _, err := Open("bucket", nil); !strings.Contains(fmt.Sprint(err), "has no certificate") {
		t.Errorf("with another file: %v", err)
	}
	bundle := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	t.Setenv("AWS_CA_BUNDLE", textFile(t, "\ufeff"+string(bundle))) // with a byte order mark, as saved on Windows
	s := mustOpenS3(t)
	s.prefix = "a b+ü/"
	useS3(t, s, 100)
	useS3(t, s, wholeBytesMax+1)
}

func TestS3TrustsSSLCertFileWithByteOrderMark(t *testing.T) {
	server := s3test.NewBucket(t, func(w http.ResponseWriter, r *http.Request, s3 http.Handler) { s3.ServeHTTP(w, r) })
	server.StartTLS()

	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	marked := textFile(t, "\ufeff"+string(certificate))
	missing := filepath.Join(t.TempDir(), "missing")

	// With another name, the certificate is still well-formed, but does not vouch for the server.
	renamed := bytes.ReplaceAll(server.Certificate().Raw, []byte("Acme Co"), []byte("Else Co"))
	unrelated := textFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: renamed})))

	for _, test := range []struct{ name, certFile, bundle string }{
		{"alone", marked, ""},
		{"beside a bundle", marked, unrelated},
		{"missing", missing, marked},
	} {
		s3test.SetAWS(t, "AWS_ENDPOINT_URL_S3", server.URL, "SSL_CERT_FILE", test.certFile, "AWS_CA_BUNDLE",
			test.bundle)
		if _, err := mustOpenS3(t).List(t.Context(), ""); err != nil {
			t.Errorf("SSL_CERT_FILE %s: %v", test.name, err)
		}
	}
}

// A bucket can be in another region than the AWS profile names. The store must follow the redirect, and remember the
// region.
func TestS3FollowsTheBucketsRegion(t *testing.T) {
	var wrong atomic.Int32
	storeBehind(t, func(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
		if _, region := signedBy(r, "secret"); region == "eu-north-1" {
			s3.ServeHTTP(w, r)
			return
		} else if region == "eu-west-3" {
			wrong.Add(1)
		}
		w.Header().Set("X-Amz-Bucket-Region", "eu-north-1")
		s3test.ReplyError(w, r, http.StatusMovedPermanently, "PermanentRedirect", "use another endpoint")
	})
	t.Setenv("AWS_CONFIG_FILE", textFile(t, awsConfig))
	useS3(t, mustOpenS3(t), 100)
	if wrong.Load() != 1 {
		t.Errorf("%d requests to the profile's region", wrong.Load())
	}
}

// With a known region, the client builds a presigned URL without any request.
func TestS3AvoidsDualStackHostsOnRequest(t *testing.T) {
	const plain, dualStack = "bucket.s3.eu-west-1.amazonaws.com", "bucket.s3.dualstack.eu-west-1.amazonaws.com"
	for _, c := range []struct{ variable, profile, want string }{
		{"", "", dualStack},
		{"false", "", plain},
		{"FALSE", "use_dualstack_endpoint = true", plain},
		{"true", "use_dualstack_endpoint = false", dualStack},
		{"", "use_dualstack_endpoint = false", plain},
		{"", "s3 =\n  use_dualstack_endpoint = false", plain},
	} {
		s3test.SetAWS(t, "AWS_REGION", "us-east-2", "AWS_USE_DUALSTACK_ENDPOINT", c.variable,
			"AWS_CONFIG_FILE", textFile(t, "[default]\n"+c.profile))
		s := mustOpenS3(t)
		if err := s.setRegion("eu-west-1"); err != nil { // The bucket turns out to be in another region.
			t.Fatal(err)
		}
		if err := s.login.refresh(t.Context()); err != nil {
			t.Fatal(err)
		}
		u, err := s.client.Load().PresignedGetObject(t.Context(), "bucket", "f", time.Hour, nil)
		if err != nil || u.Host != c.want {
			t.Errorf("%+v: %v, %v", c, u, err)
		}
	}
}
