package nodestatus

import (
	"errors"
	"regexp"
	"strings"
)

// MainSite is the site of every node whose configuration names none.
const MainSite = "main"

var siteName = regexp.MustCompile(`^[A-Za-z0-9][\w.-]{0,62}$`)

// ParseSite checks the name of a site, and returns the name in lower case, so that "Main" is no second site.
func ParseSite(name string) (string, error) {
	if !siteName.MatchString(name) {
		return "", errors.New("the name of a site must have 1 to 63 letters, digits, dots, hyphens or underscores, " +
			"and begin with a letter or a digit")
	}
	return strings.ToLower(name), nil
}
