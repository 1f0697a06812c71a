// Package replytext prepares text for error and status replies.
package replytext

import "strings"

var lineBreaks = strings.NewReplacer("\r", " ", "\n", " ")

// OneLine replaces each CR and LF by a space. Error and status replies end at a line break, so text from a client could
// otherwise inject a reply.
func OneLine(text string) string { return lineBreaks.Replace(text) }
