package ops

import (
	"cmp"
	"strings"
)

// TokenSource says where dbbot reads a token or key, and where people get a new one.
type TokenSource struct {
	Variable string // such as GIT_TOKEN
	Kind     string // what the service calls it; default: token
	Origin   string // sentences that say where to create one; may be empty

	IsAskedByInit bool // `dbbot init` asks for a new one, and stores it
}

// AdviseReplacement is the advice for every token that a service does not accept, or that expires soon.
func (t TokenSource) AdviseReplacement() string {
	advice := "Put a new " + cmp.Or(t.Kind, "token") + " into " + t.Variable + ", and restart dbbot."
	if t.IsAskedByInit {
		advice = "Run “dbbot init” on dbbot's server, which asks for a new token. If you set " + t.Variable +
			" yourself, change it and restart dbbot."
	}
	return strings.TrimSpace(advice + " " + t.Origin)
}
