// Package config defines the server's directives in one table (table.go): their names, which are those of Redis where
// Redis has the directive, and their types, defaults and limits. The package also loads and changes them:
//
//	foxtail [FILE.conf | -] [--directive value ...]
//
// A flag overrides the environment (FOXTAIL_<DIRECTIVE>, in capitals, with _ for -), the environment overrides the
// file, and the file overrides the default. An unknown or invalid directive is an error that names its location and the
// reason. An unknown environment variable is only a warning, because other programs set variables too. CONFIG GET and
// CONFIG SET use the same table. CONFIG REWRITE writes changes back into the file, and keeps its comments and order.
//
// The node logs every override (overrides.go). The image and the systemd unit have defaults of their own
// (deployment.go).
//
// A redis.conf either works unchanged, or the error says what to write instead (errors.go). If a node starts but
// behaves differently from Redis, it logs a warning (warnings.go). persistence.go defines what appendonly and save
// mean, and users.go how user lines relate to requirepass.
//
// Code names a directive by its typed Handle, as in cfg.Int(config.Port).
//
// A Config belongs to one goroutine, and knows nothing of sockets or sessions. Code that must react to a change
// registers with OnChange.
package config
