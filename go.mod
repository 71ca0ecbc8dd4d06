module github.com/dbbot/dbbot

go 1.27.0

// Every library is here for one reason:
require (
	filippo.io/age v1.4.0 // encrypted backups that any age can open
	github.com/Azure/azure-sdk-for-go/sdk/azcore v1.25.0 // what Azure's storage refuses
	github.com/Azure/azure-sdk-for-go/sdk/azidentity v1.15.0 // backups in Azure: logins, and what the machine gives
	github.com/Azure/azure-sdk-for-go/sdk/storage/azblob v1.8.4 // backups in Azure
	github.com/DataDog/zstd v1.5.7 // zstd's own library, to write backups: a quarter less processor time than in Go
	github.com/Shopify/toxiproxy/v2 v2.13.0 // tests: latency, resets and silence between us and a server
	github.com/alicebob/miniredis/v2 v2.41.0 // tests: a Redis inside the process
	github.com/aws/aws-sdk-go-v2 v1.52.1 // requests to Amazon: its signature, without the clients of S3 and RDS
	github.com/aws/aws-sdk-go-v2/config v1.34.9 // Amazon's credentials: profiles, roles and SSO; adds 7 s of processor time to the first build, and 2.2 MB as packaged
	github.com/aws/aws-sdk-go-v2/credentials v1.22.9 // the name and duration of a role's session
	github.com/aws/smithy-go v1.35.0 // what Amazon's library says when a login fails
	github.com/cespare/xxhash/v2 v2.3.0 // the checksum in a frame of zstd
	github.com/chromedp/cdproto v0.162.8 // tests: what the browser says of the page, in chromedp's own types
	github.com/chromedp/chromedp v0.25.0 // tests: the workspace's page in a real browser
	github.com/coder/websocket v1.8.17 // Socket Mode, both ends: our own loop and the local workspace
	github.com/creack/pty v1.1.25 // tests: a real terminal for dbbot init
	github.com/docker/go-units v0.5.0 // sizes in the configuration
	github.com/dustin/go-humanize v1.1.0 // commas in large numbers
	github.com/go-redis/redis_rate/v10 v10.0.1 // the rate limit that replicas share (GCRA in Redis)
	github.com/golang-migrate/migrate/v4 v4.20.1 // migration files and their state table
	github.com/hbollon/go-edlib v1.8.0 // the distance between a typo and a known word
	github.com/jackc/pgerrcode v0.0.0-20250907135507-afb5586c32a6 // the names of PostgreSQL's error codes
	github.com/jackc/pgx/v5 v5.14.1 // PostgreSQL: pipelines, cancel requests, error fields
	github.com/jellydator/ttlcache/v3 v3.4.1 // what one process remembers without Redis
	github.com/klauspost/compress v1.21.1 // zstd in Go, to read backups
	github.com/kyokomi/emoji/v2 v2.2.15 // the emoji behind the names that Slack sends
	github.com/minio/minio-go/v7 v7.4.1 // backups in S3: the one client that never leaves an unfinished upload
	github.com/mitchellh/go-wordwrap v1.0.1 // line breaks in a terminal
	github.com/modelcontextprotocol/go-sdk v1.9.1 // coding agents: both generations of the Model Context Protocol, over both transports
	github.com/pganalyze/pg_query_go/v6 v6.2.5 // PostgreSQL's own parser: migrations are split and judged by it
	github.com/prometheus/client_golang v1.25.0 // /metrics
	github.com/redis/go-redis/v9 v9.24.1 // first-time, rate limit and cache shared by replicas
	github.com/robfig/cron/v3 v3.0.1 // the schedule of backups: cron expressions
	github.com/rs/zerolog v1.36.0 // tests: the logger that toxiproxy wants, to be silent
	github.com/santhosh-tekuri/jsonschema/v6 v6.0.3 // tests: Slack's published schemas
	github.com/sergi/go-diff v1.4.5 // the lines in which a replaced function, policy, view or trigger differs
	github.com/slack-go/slack v0.36.0 // Slack's Web API and payload types
	github.com/spf13/pflag v1.1.0 // the flags of both programs
	go.uber.org/goleak v1.3.0 // tests: no goroutine is left behind
	go.yaml.in/yaml/v4 v4.0.0 // the configuration file: unknown fields and all faults with their lines
	golang.org/x/crypto v0.62.0 // tests: an SSH server that deploy keys open
	golang.org/x/image v0.49.0 // tests: letters that are the same on every machine
	golang.org/x/net v0.65.0 // the two spellings of an international domain in a link
	golang.org/x/oauth2 v0.38.0 // backups in Google Cloud Storage: every way of logging in that Google's own tools have
	golang.org/x/sync v0.25.0 // errgroup and singleflight
	golang.org/x/sys v0.51.0
	golang.org/x/term v0.49.0 // secrets are not shown while they are typed
	golang.org/x/text v0.45.0 // encodings of files, and normal forms of text
	golang.org/x/time v0.16.0 // the pace at which Slack takes messages
	google.golang.org/protobuf v1.36.12 // walking the parse tree of a migration
	pgregory.net/rapid v1.3.0 // tests: properties
)

require (
	cloud.google.com/go/compute/metadata v0.10.0 // indirect
	filippo.io/hpke v0.4.0 // indirect
	github.com/Azure/azure-sdk-for-go/sdk/internal v1.14.0 // indirect
	github.com/Azure/azure-sdk-for-go/sdk/storage/internal v0.1.0 // indirect
	github.com/AzureAD/microsoft-authentication-library-for-go v1.11.0 // indirect
	github.com/apache/arrow-go/v18 v18.7.0 // indirect
	github.com/aws/aws-sdk-go-v2/feature/ec2/imds v1.20.23 // indirect
	github.com/aws/aws-sdk-go-v2/internal/configsources v1.5.26 // indirect
	github.com/aws/aws-sdk-go-v2/internal/endpoints/v2 v2.8.26 // indirect
	github.com/aws/aws-sdk-go-v2/internal/v4a v1.5.26 // indirect
	github.com/aws/aws-sdk-go-v2/service/internal/accept-encoding v1.13.36 // indirect
	github.com/aws/aws-sdk-go-v2/service/internal/presigned-url v1.14.26 // indirect
	github.com/aws/aws-sdk-go-v2/service/signin v1.16.9 // indirect
	github.com/aws/aws-sdk-go-v2/service/sso v1.41.9 // indirect
	github.com/aws/aws-sdk-go-v2/service/ssooidc v1.46.9 // indirect
	github.com/aws/aws-sdk-go-v2/service/sts v1.57.9 // indirect
	github.com/beorn7/perks v1.0.1 // indirect
	github.com/go-json-experiment/json v1.27.2 // indirect
	github.com/goccy/go-json v0.10.6 // indirect
	github.com/golang-jwt/jwt/v5 v5.5.0 // indirect
	github.com/google/flatbuffers v25.12.19+incompatible // indirect
	github.com/google/jsonschema-go v0.4.4 // indirect
	github.com/google/uuid v1.6.0 // indirect
	github.com/gorilla/mux v1.8.1 // indirect
	github.com/gorilla/websocket v1.5.3 // indirect
	github.com/jackc/pgpassfile v1.0.0 // indirect
	github.com/jackc/pgservicefile v0.0.0-20240606120523-5a60cdf6a761 // indirect
	github.com/jackc/puddle/v2 v2.2.4 // indirect
	github.com/klauspost/cpuid/v2 v2.4.2 // indirect
	github.com/klauspost/crc32 v1.3.0 // indirect
	github.com/kylelemons/godebug v1.1.0 // indirect
	github.com/mattn/go-colorable v0.1.17 // indirect
	github.com/mattn/go-isatty v0.0.24 // indirect
	github.com/minio/crc64nvme v1.1.1 // indirect
	github.com/minio/md5-simd v1.1.2 // indirect
	github.com/munnerz/goautoneg v0.0.0-20191010083416-a7dc8b61c822 // indirect
	github.com/pandatix/go-abnf v0.5.5 // indirect
	github.com/philhofer/fwd v1.2.1 // indirect
	github.com/pierrec/lz4/v4 v4.2.1 // indirect
	github.com/pkg/browser v0.0.0-20240102092130-5ac0b6a4141c // indirect
	github.com/prometheus/client_model v0.6.3 // indirect
	github.com/prometheus/common v0.75.0 // indirect
	github.com/prometheus/procfs v0.23.0 // indirect
	github.com/rs/xid v1.6.0 // indirect
	github.com/segmentio/asm v1.2.1 // indirect
	github.com/segmentio/encoding v0.5.4 // indirect
	github.com/tinylib/msgp v1.6.5 // indirect
	github.com/yosida95/uritemplate/v3 v3.0.2 // indirect
	github.com/yuin/gopher-lua v1.1.2 // indirect
	github.com/zeebo/xxh3 v1.2.1 // indirect
	go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp v0.73.0 // indirect
	go.opentelemetry.io/otel/trace v1.48.0 // indirect
	go.uber.org/atomic v1.12.0 // indirect
	go.yaml.in/yaml/v3 v3.0.6 // indirect
	golang.org/x/exp v0.0.0-20260813180055-c1d0aacb2297 // indirect
	gopkg.in/ini.v1 v1.68.0 // indirect
	gopkg.in/tomb.v1 v1.0.0-20141024135613-dd632973f1e7 // indirect
)
