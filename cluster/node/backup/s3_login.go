package backup

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

const (
	s3LoginTime  = 8 * time.Second
	s3LoginTries = 3
	s3LoginPause = 10 * time.Second // after a renewal that has failed while the old login holds
)

// s3Login finds the login where AWS' tools do: in variables, the profile, a web identity, at a container's agent, in
// a machine's metadata. The first place that is set up counts, also if it fails. If none is, requests go without a
// login, which some servers allow. It implements credentials.Provider, whose calls come one at a time.
type s3Login struct {
	transport *http.Transport
	limit     time.Duration

	have    credentials.Value
	renewAt time.Time              // zero: when the server refuses it
	tried   atomic.Pointer[string] // where none was found; nil: there is one
}

// IsExpired implements credentials.Provider.
func (l *s3Login) IsExpired() bool { return !l.renewAt.IsZero() && time.Now().After(l.renewAt) }

// Retrieve implements credentials.Provider.
func (l *s3Login) Retrieve() (credentials.Value, error) { return l.RetrieveWithCredContext(nil) }

// RetrieveWithCredContext implements credentials.Provider. It reads the files again, as tools renew what is in them.
func (l *s3Login) RetrieveWithCredContext(cc *credentials.CredContext) (v credentials.Value, err error) {
	ctx := context.Background()
	if cc != nil && cc.Context != nil {
		ctx = cc.Context
	}
	ctx, cancel := context.WithTimeoutCause(ctx, l.limit, fmt.Errorf("no reply within %v", l.limit))
	defer cancel()
	search := loginSearch{ctx: ctx, transport: l.transport}
	if search.awsSettings, err = readAWS(); err == nil {
		v, err = search.find()
	}
	now := time.Now()
	switch {
	case err != nil && now.Before(l.have.Expiration):
		l.renewAt = now.Add(s3LoginPause)
		return l.have, nil
	case err != nil && search.hasEnded:
		l.tried.Store(new(search.tell(err)))
		l.have, l.renewAt = credentials.Value{SignerType: credentials.SignatureAnonymous}, time.Time{}
		return l.have, nil
	case err != nil:
		return v, errors.New(search.tell(err)) // not wrapped: it is not to be tried again as a request
	}
	l.tried.Store(nil)
	v.SignerType = credentials.SignatureV4
	if l.have, l.renewAt = v, (time.Time{}); !v.Expiration.IsZero() {
		l.renewAt = now.Add(max(v.Expiration.Sub(now)/5*4, s3LoginPause))
	}
	return v, nil
}

// loginSearch is one search for a login.
type loginSearch struct {
	*awsSettings
	ctx       context.Context
	transport *http.Transport
	empty     []string // places that have none
	hasEnded  bool     // it has come to the last place, which nobody has to set up
}

var errNoLogin = errors.New("it has no login")

// tell says what was tried.
func (s *loginSearch) tell(last error) string {
	return "no login for S3: " + strings.Join(append(s.empty, last.Error()), "; ")
}

func (s *loginSearch) find() (credentials.Value, error) {
	if v, err := keysInVariables(); err != errNoLogin {
		return v, err
	}
	s.empty = append(s.empty, "AWS_ACCESS_KEY_ID is not set")
	if v, err := s.ofProfile(s.name, nil); err != errNoLogin {
		return v, err
	}
	s.empty = append(s.empty, fmt.Sprintf("profile %s has none in %s", s.name, strings.Join(s.files, " or ")))
	if file := os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE"); file != "" {
		return s.ofWebIdentity(file, awsSection{})
	}
	s.hasEnded = containerAgent() == ""
	return s.ofMachine()
}

func keysInVariables() (credentials.Value, error) {
	v, err := new(credentials.EnvAWS).RetrieveWithCredContext(nil)
	if err != nil {
		return v, err
	}
	return checkKeys(v, "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
}

// checkKeys returns errNoLogin if there are no keys, and another error if there is one of the two.
func checkKeys(v credentials.Value, names string) (credentials.Value, error) {
	v.AccessKeyID, v.SecretAccessKey = strings.TrimSpace(v.AccessKeyID), strings.TrimSpace(v.SecretAccessKey)
	if v.SessionToken = strings.TrimSpace(v.SessionToken); v.AccessKeyID == "" && v.SecretAccessKey == "" {
		return v, errNoLogin
	}
	if v.AccessKeyID == "" || v.SecretAccessKey == "" {
		return v, fmt.Errorf("only one of %s is set", names)
	}
	return v, nil
}

// ofProfile returns the login of a profile, which is the source of the roles of other ones.
func (s *loginSearch) ofProfile(name string, sourceOf []string) (credentials.Value, error) {
	p := s.sections["profile "+name]
	v, err := checkKeys(credentials.Value{AccessKeyID: p["aws_access_key_id"],
		SecretAccessKey: p["aws_secret_access_key"], SessionToken: p["aws_session_token"]},
		"aws_access_key_id and aws_secret_access_key")
	hasSource := p["source_profile"] != "" || p["credential_source"] != ""
	switch {
	case p["role_arn"] != "" && hasSource && (err != nil || len(sourceOf) == 0):
		if slices.Contains(sourceOf, name) {
			return v, fmt.Errorf("profile %s is its own source, and has no keys", name)
		}
		v, err = s.ofRole(p, append(sourceOf, name))
	case err != errNoLogin:
	case p["web_identity_token_file"] != "":
		v, err = s.ofWebIdentity(inHome(p["web_identity_token_file"]), p)
	case p["sso_role_name"] != "":
		v, err = s.ask("single sign-on", &credentials.FileAWSCredentials{Profile: name}, s.transport)
	case p["credential_process"] != "":
		v, err = s.ofProcess(p["credential_process"])
	}
	if err != nil && (err != errNoLogin || len(sourceOf) > 0) {
		err = fmt.Errorf("profile %s: %w", name, err)
	}
	return v, err
}

// ofRole takes the role of a profile, with the login of its source.
func (s *loginSearch) ofRole(p awsSection, sourceOf []string) (v credentials.Value, err error) {
	switch {
	case p["mfa_serial"] != "":
		err = errors.New("nobody can be asked for the code of mfa_serial: run `aws configure export-credentials`")
	case p["source_profile"] != "":
		v, err = s.ofProfile(p["source_profile"], sourceOf)
	case p["credential_source"] == "Environment":
		if v, err = keysInVariables(); err != nil {
			err = fmt.Errorf("credential_source Environment: %w", err)
		}
	default:
		v, err = s.ofMachine()
	}
	if err != nil {
		return v, err
	}
	sts, err := s.endpoint("sts")
	if err != nil {
		return v, err
	}
	role := &credentials.STSAssumeRole{STSEndpoint: sts.String(), Options: credentials.STSAssumeRoleOptions{
		AccessKey: v.AccessKeyID, SecretKey: v.SecretAccessKey, SessionToken: v.SessionToken,
		Location: cmp.Or(s.region(), "us-east-1"), RoleARN: p["role_arn"], ExternalID: p["external_id"],
		RoleSessionName: cmp.Or(p["role_session_name"], "foxtail"),
	}}
	return s.ask("the role "+p["role_arn"]+" at "+sts.String(), role, s.transport)
}

// ofWebIdentity changes the token in a file for a login. The role is that of a profile, or of AWS_ROLE_ARN.
func (s *loginSearch) ofWebIdentity(file string, p awsSection) (credentials.Value, error) {
	sts, err := s.endpoint("sts")
	if err != nil {
		return credentials.Value{}, err
	}
	iam := &credentials.IAM{Endpoint: sts.String()}
	iam.EKSIdentity.TokenFile, iam.EKSIdentity.RoleARN = file, p["role_arn"]
	iam.EKSIdentity.RoleSessionName = p["role_session_name"]
	return s.ask("the web identity "+file+" at "+sts.String(), iam, s.transport)
}

// containerAgent returns the variable that says where a container gets its login, with its value, or nothing.
func containerAgent() string {
	for _, name := range []string{"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI"} {
		if value := os.Getenv(name); value != "" {
			return name + "=" + value
		}
	}
	return ""
}

// ofMachine asks a container's agent, or without one the metadata of the machine.
func (s *loginSearch) ofMachine() (credentials.Value, error) {
	direct := s.transport.Clone()
	direct.Proxy, direct.DisableKeepAlives = nil, true
	if agent := containerAgent(); agent != "" {
		return s.ask(agent, &credentials.IAM{}, direct)
	}
	if s.isOn("ec2_metadata_disabled") {
		return credentials.Value{}, errors.New("AWS_EC2_METADATA_DISABLED forbids to ask the machine's metadata")
	}
	address := credentials.DefaultIAMRoleEndpoint
	if strings.EqualFold(s.get("ec2_metadata_service_endpoint_mode"), "IPv6") {
		address = "http://[fd00:ec2::254]"
	}
	address = cmp.Or(strings.TrimRight(s.get("ec2_metadata_service_endpoint"), "/"), address)
	return s.ask("the machine's metadata at "+address, &credentials.IAM{Endpoint: address}, direct)
}

// ask gets a login from a server.
func (s *loginSearch) ask(who string, p credentials.Provider, by *http.Transport) (v credentials.Value, err error) {
	cc := &credentials.CredContext{Client: &http.Client{Transport: by}, Context: s.ctx}
	for try := range s3LoginTries {
		time.Sleep(time.Duration(try) * 4 * s3PauseFirst)
		if v, err = p.RetrieveWithCredContext(cc); err == nil || s.ctx.Err() != nil {
			break
		}
	}
	return s.received(who, v, err)
}

// ofProcess runs a command that prints a login. Only quotes need a shell, which an image may lack.
func (s *loginSearch) ofProcess(command string) (credentials.Value, error) {
	args := strings.Fields(command)
	if strings.ContainsAny(command, `"'\`) || len(args) == 0 {
		args = []string{"/bin/sh", "-c", command}
	}
	cmd := exec.CommandContext(s.ctx, args[0], args[1:]...)
	cmd.WaitDelay = time.Second // its children may keep its output open
	var login struct {
		AccessKeyID, SecretAccessKey, SessionToken string
		Expiration                                 time.Time
	}
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%w: %.300s", err, bytes.TrimSpace(exit.Stderr))
	} else if err == nil || errors.Is(err, exec.ErrWaitDelay) {
		err = json.Unmarshal(out, &login)
	}
	return s.received("credential_process", credentials.Value{AccessKeyID: login.AccessKeyID,
		SecretAccessKey: login.SecretAccessKey, SessionToken: login.SessionToken, Expiration: login.Expiration}, err)
}

// received checks what a server or a process has given, and names it in an error.
func (s *loginSearch) received(who string, v credentials.Value, err error) (credentials.Value, error) {
	if err == nil && (v.AccessKeyID == "" || v.SecretAccessKey == "") {
		err = errors.New("its reply has no keys")
	}
	if err != nil {
		return v, fmt.Errorf("%s: %w", who, cmp.Or(context.Cause(s.ctx), err))
	}
	return v, nil
}
