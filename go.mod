module github.com/dbbot/dbbot

go 1.26.0

// Every library is here for one reason:
require (
	filippo.io/age v1.3.2 // encrypted backups that any age can open
	github.com/Azure/azure-sdk-for-go/sdk/azcore v1.24.1 // what Azure's storage refuses
	github.com/Azure/azure-sdk-for-go/sdk/azidentity v1.15.0 // backups in Azure: logins, and what the machine gives
	github.com/Azure/azure-sdk-for-go/sdk/storage/azblob v1.8.0 // backups in Azure; 1.8.4 links Apache Arrow, 90,000 lines that dbbot does not use
	github.com/DataDog/zstd v1.5.7 // zstd's own library, to write backups: a quarter less processor time than in Go
	github.com/Shopify/toxiproxy/v2 v2.12.0 // tests: latency, resets and silence between us and a server; 2.13 needs Go 1.27
	github.com/alicebob/miniredis/v2 v2.41.0 // tests: a Redis inside the process
	github.com/aws/aws-sdk-go-v2 v1.51.1 // requests to Amazon: its signature, without the clients of S3 and RDS
	github.com/aws/aws-sdk-go-v2/config v1.34.2 // Amazon's credentials: profiles, roles and SSO; adds 7 s of processor time to the first build, and 2.2 MB as packaged
	github.com/aws/aws-sdk-go-v2/credentials v1.22.2 // the name and duration of a role's session
	github.com/aws/smithy-go v1.31.2 // what Amazon's library says when a login fails
	github.com/cespare/xxhash/v2 v2.3.0 // the checksum in a frame of zstd
	github.com/chromedp/cdproto v0.162.1 // tests: what the browser says of the page, in chromedp's own types
	github.com/chromedp/chromedp v0.24.8 // tests: the workspace's page in a real browser
	github.com/coder/websocket v1.8.16 // Socket Mode, both ends: our own loop and the local workspace
	github.com/creack/pty v1.1.24 // tests: a real terminal for dbbot init
	github.com/docker/go-units v0.5.0 // sizes in the configuration
	github.com/dustin/go-humanize v1.0.1 // commas in large numbers
	github.com/go-redis/redis_rate/v10 v10.0.1 // the rate limit that replicas share (GCRA in Redis)
	github.com/golang-migrate/migrate/v4 v4.20.1 // migration files and their state table
	github.com/google/uuid v1.6.0 // the ids of rows in the history table of Prisma
	github.com/hbollon/go-edlib v1.8.0 // the distance between a typo and a known word
	github.com/jackc/pgerrcode v0.0.0-20250907135507-afb5586c32a6 // the names of PostgreSQL's error codes
	github.com/jackc/pgx/v5 v5.13.0 // PostgreSQL: pipelines, cancel requests, error fields
	github.com/jellydator/ttlcache/v3 v3.4.1 // what one process remembers without Redis
	github.com/klauspost/compress v1.21.0 // zstd in Go, to read backups
	github.com/kyokomi/emoji/v2 v2.2.14 // the emoji behind the names that Slack sends
	github.com/minio/minio-go/v7 v7.4.1 // backups in S3: the one client that never leaves an unfinished upload
	github.com/mitchellh/go-wordwrap v1.0.1 // line breaks in a terminal
	github.com/modelcontextprotocol/go-sdk v1.9.1 // coding agents: both generations of the Model Context Protocol, over both transports
	github.com/pganalyze/pg_query_go/v6 v6.2.5 // PostgreSQL's own parser: migrations are split and judged by it
	github.com/prometheus/client_golang v1.25.0 // /metrics
	github.com/redis/go-redis/v9 v9.24.1 // first-time, rate limit and cache shared by replicas
	github.com/robfig/cron/v3 v3.0.1 // the schedule of backups: cron expressions
	github.com/rs/zerolog v1.33.0 // tests: the logger that toxiproxy wants, to be silent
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
	golang.org/x/time v0.16.0 // the pace at which Slack takes messages
	google.golang.org/protobuf v1.36.12 // walking the parse tree of a migration
	pgregory.net/rapid v1.3.0 // tests: properties
)

require golang.org/x/text v0.45.0

require (
	cloud.google.com/go/compute/metadata v0.9.0 // indirect
	filippo.io/hpke v0.4.0 // indirect
	github.com/Azure/azure-sdk-for-go/sdk/internal v1.13.1 // indirect
	github.com/AzureAD/microsoft-authentication-library-for-go v1.10.1 // indirect
	github.com/aws/aws-sdk-go-v2/feature/ec2/imds v1.20.16 // indirect
	github.com/aws/aws-sdk-go-v2/internal/configsources v1.5.19 // indirect
	github.com/aws/aws-sdk-go-v2/internal/endpoints/v2 v2.8.19 // indirect
	github.com/aws/aws-sdk-go-v2/internal/v4a v1.5.19 // indirect
	github.com/aws/aws-sdk-go-v2/service/internal/accept-encoding v1.13.31 // indirect
	github.com/aws/aws-sdk-go-v2/service/internal/presigned-url v1.14.19 // indirect
	github.com/aws/aws-sdk-go-v2/service/signin v1.16.2 // indirect
	github.com/aws/aws-sdk-go-v2/service/sso v1.41.2 // indirect
	github.com/aws/aws-sdk-go-v2/service/ssooidc v1.46.2 // indirect
	github.com/aws/aws-sdk-go-v2/service/sts v1.57.2 // indirect
	github.com/beorn7/perks v1.0.1 // indirect
	github.com/go-json-experiment/json v0.0.0-20260213210345-44df1a37e875 // indirect
	github.com/golang-jwt/jwt/v5 v5.4.0 // indirect
	github.com/google/jsonschema-go v0.4.3 // indirect
	github.com/gorilla/mux v1.8.1 // indirect
	github.com/gorilla/websocket v1.5.3 // indirect
	github.com/jackc/pgpassfile v1.0.0 // indirect
	github.com/jackc/pgservicefile v0.0.0-20240606120523-5a60cdf6a761 // indirect
	github.com/jackc/puddle/v2 v2.2.3 // indirect
	github.com/klauspost/cpuid/v2 v2.4.0 // indirect
	github.com/klauspost/crc32 v1.3.0 // indirect
	github.com/kylelemons/godebug v1.1.0 // indirect
	github.com/mattn/go-colorable v0.1.15 // indirect
	github.com/mattn/go-isatty v0.0.22 // indirect
	github.com/minio/crc64nvme v1.1.1 // indirect
	github.com/minio/md5-simd v1.1.2 // indirect
	github.com/munnerz/goautoneg v0.0.0-20191010083416-a7dc8b61c822 // indirect
	github.com/philhofer/fwd v1.2.0 // indirect
	github.com/pkg/browser v0.0.0-20240102092130-5ac0b6a4141c // indirect
	github.com/prometheus/client_model v0.6.3 // indirect
	github.com/prometheus/common v0.72.0 // indirect
	github.com/prometheus/procfs v0.22.0 // indirect
	github.com/rs/xid v1.6.0 // indirect
	github.com/segmentio/asm v1.1.3 // indirect
	github.com/segmentio/encoding v0.5.4 // indirect
	github.com/tinylib/msgp v1.6.4 // indirect
	github.com/yosida95/uritemplate/v3 v3.0.2 // indirect
	github.com/yuin/gopher-lua v1.1.1 // indirect
	github.com/zeebo/xxh3 v1.1.0 // indirect
	go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp v0.71.0 // indirect
	go.opentelemetry.io/otel/trace v1.46.0 // indirect
	go.uber.org/atomic v1.12.0 // indirect
	go.yaml.in/yaml/v3 v3.0.6 // indirect
	gopkg.in/ini.v1 v1.68.0 // indirect
	gopkg.in/tomb.v1 v1.0.0-20141024135613-dd632973f1e7 // indirect
)
