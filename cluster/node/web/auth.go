package web

import (
	"maps"
	"net"
	"net/http"
	"sync"
	"time"
)

const (
	loginTime = 12 * time.Hour
	loginsMax = 100
)

// login is the session of a user who has logged in to the console. The password is kept in memory, so that each
// request is authenticated again and uses the user's current permissions.
type login struct {
	user, password string
	until          time.Time
}

// logins holds the console's sessions, indexed by cookie value. The zero value is ready to use.
type logins struct {
	mu sync.Mutex
	by map[string]*login
}

// cookieName returns the name of the session cookie. The name includes the port, because browsers send a host's
// cookies to all its ports.
func cookieName(r *http.Request) string {
	_, port, err := net.SplitHostPort(r.Host)
	if err != nil {
		return "foxtail"
	}
	return "foxtail-" + port
}

// of returns the session that the request's cookie identifies, or nil if that session is unknown or has expired.
func (l *logins) of(r *http.Request) *login {
	cookie, err := r.Cookie(cookieName(r))
	if err != nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if found := l.by[cookie.Value]; found != nil && time.Now().Before(found.until) {
		return found
	}
	return nil
}

func (l *logins) begin(w http.ResponseWriter, r *http.Request, user *login) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.by == nil || len(l.by) >= loginsMax { // at the limit, drop all sessions; their users must log in again
		l.by = map[string]*login{}
	}
	id := newToken()
	l.by[id] = user
	http.SetCookie(w, cookie(r, id, int(loginTime/time.Second)))
}

func (l *logins) end(w http.ResponseWriter, r *http.Request) {
	if c, err := r.Cookie(cookieName(r)); err == nil {
		l.mu.Lock()
		delete(l.by, c.Value)
		l.mu.Unlock()
	}
	http.SetCookie(w, cookie(r, "", -1))
}

// revoke ends a session whose password is no longer valid.
func (l *logins) revoke(user *login) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.by, func(_ string, other *login) bool { return other == user })
}

func cookie(r *http.Request, value string, seconds int) *http.Cookie {
	return &http.Cookie{Name: cookieName(r), Value: value, Path: "/", MaxAge: seconds, HttpOnly: true,
		Secure: r.TLS != nil, SameSite: http.SameSiteStrictMode}
}
