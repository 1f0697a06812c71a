module github.com/laurocaetano/foxtail

go 1.27.0

require (
	filippo.io/age v1.4.0 // encrypts backups
	github.com/HdrHistogram/hdrhistogram-go v1.4.0 // bench: latency percentiles
	github.com/KimMachineGun/automemlimit v1.0.2 // the memory limit of a container
	github.com/RoaringBitmap/roaring/v2 v2.37.0 // search: sets of documents
	github.com/anishathalye/porcupine v1.3.1 // the linearizability check of foxtail torture
	github.com/blevesearch/snowballstem v0.9.0 // search: stems of words; another version may change results
	github.com/chromedp/cdproto v0.162.11 // tests: the messages of the browser
	github.com/chromedp/chromedp v0.25.3 // tests: a browser for the console
	github.com/cockroachdb/datadriven v1.0.3 // tests: the cluster's scripts
	github.com/coreos/go-systemd/v22 v22.8.0 // tells systemd how the node is
	github.com/google/renameio/v2 v2.0.2 // replaces files atomically
	github.com/johannesboyne/gofakes3 v1.4.0 // tests: a server of S3
	github.com/klauspost/compress v1.21.1 // zstd for encrypted backups
	github.com/minio/minio-go/v7 v7.4.1 // backups in S3
	github.com/prometheus/client_golang v1.25.0 // writes /metrics
	github.com/redis/go-redis/v9 v9.24.1 // tests: a client to work with
	github.com/redis/rueidis v1.0.80 // tests: another one, with client-side caching
	github.com/tidwall/btree v1.8.2 // ordered trees with copies in constant time
	github.com/tidwall/redcon v1.6.4 // encodes common replies; requests have a parser of our own, bounded for any bytes
	github.com/zeebo/xxh3 v1.2.1 // the hash of DIGEST
	go.etcd.io/raft/v3 v3.7.0 // the Raft core of etcd; cluster/doc.go says why this one
	go.yaml.in/yaml/v3 v3.0.6 // tests: reads the files of cluster/deploy
	golang.org/x/net v0.65.0 // tests: a DNS server
	golang.org/x/sys v0.51.0 // epoll; network namespaces for foxtail torture
	golang.org/x/term v0.49.0 // recognizes terminals
	golang.org/x/text v0.45.0 // decodes text files
	google.golang.org/protobuf v1.36.12 // Raft's messages
)

require (
	filippo.io/hpke v0.4.0 // indirect
	github.com/BurntSushi/toml v1.6.0 // indirect
	github.com/beorn7/perks v1.0.1 // indirect
	github.com/bits-and-blooms/bitset v1.30.3 // indirect
	github.com/cespare/xxhash/v2 v2.3.0 // indirect
	github.com/dustin/go-humanize v1.1.0 // indirect
	github.com/go-json-experiment/json v1.27.2 // indirect
	github.com/google/uuid v1.6.0 // indirect
	github.com/klauspost/cpuid/v2 v2.4.2 // indirect
	github.com/klauspost/crc32 v1.3.0 // indirect
	github.com/minio/crc64nvme v1.1.1 // indirect
	github.com/minio/md5-simd v1.1.2 // indirect
	github.com/mschoch/smat v0.2.0 // indirect
	github.com/munnerz/goautoneg v0.0.0-20191010083416-a7dc8b61c822 // indirect
	github.com/pandatix/go-abnf v0.5.5 // indirect
	github.com/pbnjay/memory v0.0.0-20210728143218-7b4eea64cf58 // indirect
	github.com/philhofer/fwd v1.2.1 // indirect
	github.com/pmezard/go-difflib v1.0.0 // indirect
	github.com/prometheus/client_model v0.6.3 // indirect
	github.com/prometheus/common v0.75.0 // indirect
	github.com/prometheus/procfs v0.23.0 // indirect
	github.com/rs/xid v1.6.0 // indirect
	github.com/ryszard/goskiplist v0.0.0-20150312221310-2dfbae5fcf46 // indirect
	github.com/tidwall/match v1.2.3 // indirect
	github.com/tinylib/msgp v1.6.5 // indirect
	go.shabbyrobe.org/gocovmerge v0.0.0-20230507111327-fa4f82cfbf4d // indirect
	go.uber.org/atomic v1.12.0 // indirect
	golang.org/x/crypto v0.62.0 // indirect
	golang.org/x/exp/typeparams v0.0.0-20261113113407-e3970619a1a4 // indirect
	golang.org/x/mod v0.44.0 // indirect
	golang.org/x/sync v0.25.0 // indirect
	golang.org/x/tools v0.54.0 // indirect
	gopkg.in/ini.v1 v1.68.0 // indirect
	honnef.co/go/tools v0.8.2 // indirect
)

tool honnef.co/go/tools/cmd/staticcheck
