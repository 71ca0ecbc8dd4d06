package diagnose

import "github.com/dbbot/dbbot/ops"

// The topics of the steps.
var (
	addressStep     = ops.Topic{ID: "address", Title: "Address"}
	dnsStep         = ops.Topic{ID: "dns", Title: "DNS"}
	tcpStep         = ops.Topic{ID: "tcp", Title: "TCP"}
	tlsStep         = ops.Topic{ID: "tls", Title: "TLS"}
	serverStep      = ops.Topic{ID: "server", Title: "Server"}
	loginStep       = ops.Topic{ID: "login", Title: "Login"}
	databaseStep    = ops.Topic{ID: "database", Title: "Database"}
	questionsStep   = ops.Topic{ID: "questions", Title: "Questions"}
	rightsStep      = ops.Topic{ID: "rights", Title: "Rights"}
	poolerStep      = ops.Topic{ID: "pooler", Title: "Pooler"}
	writingStep     = ops.Topic{ID: "writing", Title: "Writing"}
	connectionsStep = ops.Topic{ID: "connections", Title: "Connections"}
)
