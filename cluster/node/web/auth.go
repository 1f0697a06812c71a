package web

import (
	"net"
	"net/http"
	"sync"
	"time"
)

const (
	loginTime = 12 * time.Hour
	loginsMax = 100
)

// login is a user of the console. The password is kept in memory, so that each request is judged by what the
// user may do by then.
type login struct {
	user, password string
	until          time.Time
}

// logins are the users of the console, by what their browsers' cookies hold. The zero value is ready.
type logins struct {
	mu sync.Mutex
	by map[string]*login
}

// cookieName differs by port: browsers give the cookies of a machine to all its ports.
func cookieName(r *http.Request) string {
	_, port, err := net.SplitHostPort(r.Host)
	if err != nil {
		return "foxtail"
	}
	return "foxtail-" + port
}

// of returns the login of a request, or nil.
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
	if l.by == nil || len(l.by) >= loginsMax { // the others log in again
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

func cookie(r *http.Request, value string, seconds int) *http.Cookie {
	return &http.Cookie{Name: cookieName(r), Value: value, Path: "/", MaxAge: seconds, HttpOnly: true,
		Secure: r.TLS != nil, SameSite: http.SameSiteStrictMode}
}
