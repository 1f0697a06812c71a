// Package address parses the address of a server, as a user gives it to one of Foxtail's commands:
//
//	HOST
//	HOST:PORT
//	redis://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE]    rediss:// for TLS
//
// ParseSource also accepts a Unix socket.
//
// The text may contain a password, so no error of this package quotes it, and an Address prints only as HOST:PORT.
package address

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

// Address is a parsed server address, with the TLS mode, credentials and database that a URL may specify.
type Address struct {
	Host, Port string
	Socket     string // the absolute path of a Unix socket, instead of a host and a port
	TLS        bool

	User, Password string
	HasPassword    bool // the password may be empty, for a user with nopass

	Database    int
	HasDatabase bool
}

// String returns HOST:PORT or the path of the socket, for connecting and for messages.
func (a Address) String() string { return cmp.Or(a.Socket, net.JoinHostPort(a.Host, a.Port)) }

// WithPassword completes a login without a colon. password comes from outside the address, such as from a file, and is
// "" if there is none. In that case, a single word before the @ is the password, as in redis-cli. Otherwise that word
// names the user, so that a user's password can stay out of the command line.
func (a Address) WithPassword(password string) Address {
	if a.HasPassword {
		return a
	}
	a.Password = password
	if password == "" {
		a.User, a.Password = "", a.User
	}
	a.HasPassword = a.Password != ""
	return a
}

const defaultPort = "6379"

// usesTLS maps each accepted URL scheme, including those of Valkey's clients, to whether the scheme uses TLS.
var usesTLS = map[string]bool{"redis": false, "rediss": true, "valkey": false, "valkeys": true}

var (
	schemePattern = regexp.MustCompile(`^([A-Za-z][A-Za-z0-9+.-]*)://`)
	hostPattern   = regexp.MustCompile(`^[\w.-]*$`)
)

// IsURL reports whether a text begins with a scheme, whether or not Parse knows that scheme.
func IsURL(text string) bool { return schemePattern.MatchString(text) }

// Parse parses an address. Unlike url.Parse, it accepts any character in a password, because generated passwords often
// contain a slash, and users paste them without percent-encoding.
func Parse(text string) (a Address, err error) {
	// The syntax is [SCHEME://][USER[:PASSWORD]@]HOST[:PORT][/DATABASE][?QUERY][#FRAGMENT].
	if match := schemePattern.FindStringSubmatch(text); match != nil {
		isKnown := false
		if a.TLS, isKnown = usesTLS[strings.ToLower(match[1])]; !isKnown {
			return Address{}, invalid("a URL must start with redis:// or rediss://")
		}
		text = text[len(match[0]):]
	}

	if at := strings.LastIndexByte(text, '@'); at >= 0 {
		a.setLogin(text[:at])
		text = text[at+1:]
	}

	text, _, _ = strings.Cut(text, "#")
	text, query, _ := strings.Cut(text, "?")
	text, path, _ := strings.Cut(text, "/")
	if err := cmp.Or(a.setHost(text), a.setDatabase(path, query)); err != nil {
		return Address{}, err
	}
	return a, nil
}

func invalid(reason string) error {
	return errors.New("invalid address: " + reason +
		"; use HOST, HOST:PORT or redis://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE]")
}

// unescape decodes a percent-encoded text. A text with a stray percent sign is not encoded, and stays as it is.
func unescape(text string) string {
	if decoded, err := url.PathUnescape(text); err == nil {
		return decoded
	}
	return text
}

func (a *Address) setLogin(text string) {
	user, password, hasPassword := strings.Cut(text, ":")
	a.User, a.Password, a.HasPassword = unescape(user), unescape(password), hasPassword
}

func (a *Address) setHost(text string) error {
	host, port, err := net.SplitHostPort(text)
	if err != nil { // there is no port, or this is an IPv6 address without brackets
		host, port = strings.Trim(text, "[]"), ""
	}
	// A URL encodes the percent sign before the zone of an IPv6 address.
	a.Host, a.Port = strings.Replace(host, "%25", "%", 1), cmp.Or(port, defaultPort)
	if _, err := netip.ParseAddr(a.Host); err != nil && !hostPattern.MatchString(a.Host) || text == "" {
		return invalid("the host must be a name or an IP address")
	}
	if number, err := strconv.ParseUint(a.Port, 10, 16); err != nil || number == 0 {
		return invalid("the port must be a number from 1 to 65535")
	}
	return nil
}

// setDatabase takes the database from the path, or from the parameter db, as client libraries do. The other parameters
// are options of those libraries, and are ignored.
func (a *Address) setDatabase(path, query string) error {
	parameters, err := url.ParseQuery(query)
	if err != nil {
		return invalid("the part after ? is malformed")
	}
	for _, text := range append(parameters["db"], strings.TrimSuffix(path, "/")) {
		if text == "" {
			continue
		}
		number, err := strconv.ParseUint(text, 10, 31)
		if err != nil || a.HasDatabase && a.Database != int(number) {
			return invalid("the database must be one number")
		}
		a.Database, a.HasDatabase = int(number), true
	}
	return nil
}

// URL returns the address without its database. The result contains the password, and is not for messages.
func (a Address) URL() *url.URL {
	u := &url.URL{Scheme: "redis", Host: a.String()}
	if a.TLS {
		u.Scheme = "rediss"
	}
	if a.Socket != "" {
		u = &url.URL{Scheme: "unix", Path: a.Socket}
	}
	if a.HasPassword {
		u.User = url.UserPassword(a.User, a.Password)
	}
	return u
}
