// Package cmddocs reads commands.txt, which has the syntax and description of every command, and formats that text for
// the HELP subcommands and for `foxtail help`. COMMAND DOCS and the command reference use the same entries.
//
// The file is parsed at the first use, so a node starts without that work. All functions are safe for concurrent use,
// and callers must not change a Doc.
package cmddocs
