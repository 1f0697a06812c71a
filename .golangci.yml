# What golangci-lint runs for those who use it. CI runs go vet, staticcheck and
# the module's own lint tests (cluster/node/acceptance/lint), which are what counts.
version: "2"
linters:
  default: none
  enable: [govet, staticcheck, ineffassign, unused, errcheck, misspell]
  settings:
    errcheck:
      # Closing what was only read from, or what has failed already.
      exclude-functions: ["(io.Closer).Close", "(net.Conn).Close", "(*os.File).Close", "os.RemoveAll"]
formatters:
  enable: [gofmt]
