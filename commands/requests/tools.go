// Package requests shows requests, their cards and the audit record. Begin with requests.go.
package requests

import (
	"context"
	"io"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

type Tools struct {
	Targets  []ops.Target // the configured databases
	Policy   policy.Policy
	Requests RequestReader // nil if changes are not configured
	Audit    AuditReader   // nil if changes are not configured
	Exporter AuditExporter // nil if changes are not configured

	AgentTokens AgentTokenStore // nil at a terminal
	AgentURL    string          // where coding agents reach dbbot; empty if they cannot
}

// RequestReader reads stored requests. It returns an *ops.Error if people can do something about the problem.
type RequestReader interface {
	Lister
	FindRequest(ctx context.Context, id approval.RequestID) (approval.Request, error)
	// ReadCardLinks returns the links to the requests' cards. Requests without a card have none.
	ReadCardLinks(ctx context.Context, ids []approval.RequestID) (map[approval.RequestID]string, error)
}

// AgentTokenStore stores the tokens of coding agents. Revoking a token also ends its open requests and series.
type AgentTokenStore interface {
	CreateAgentToken(ctx context.Context, owner ops.Person) (ops.AgentToken, error)
	ListAgentTokens(ctx context.Context, owner ops.PersonID) ([]ops.AgentToken, error)
	// RevokeAgentToken returns approval.ErrNotFound if the person has no such token.
	RevokeAgentToken(ctx context.Context, owner ops.Person, id string) error

	ListAllAgentTokens(ctx context.Context) ([]ops.AgentToken, error)
	RevokeAnyAgentToken(ctx context.Context, revoker ops.Person, id string) error
}

// AuditReader reads the audit record, the newest entry first. It returns an *ops.Error if people can do something about the problem.
type AuditReader interface {
	ListAuditEntries(ctx context.Context, f audit.Filter) ([]audit.Entry, error)
}

// AuditExporter writes the signed audit log, and records that somebody has got it.
type AuditExporter interface {
	ExportAudit(ctx context.Context, w io.Writer, start, end time.Time) (audit.ExportSignature, error)
	RecordAuditEntry(ctx context.Context, entry audit.Entry) error
}

// Lister returns one page of requests.
type Lister interface {
	ListRequests(ctx context.Context, f approval.Filter) ([]approval.Request, error)
}

// ListAll returns every request that matches the filter, newest first. Without a reader, there are none.
func ListAll(ctx context.Context, reader Lister, filter approval.Filter) ([]approval.Request, error) {
	if reader == nil {
		return nil, nil
	}

	var all []approval.Request
	filter.Limit = command.MaxSearchedRequests
	for {
		page, err := reader.ListRequests(ctx, filter)
		all = append(all, page...)
		if err != nil || len(page) < filter.Limit {
			return all, err
		}
		filter.Before = page[len(page)-1].ID
	}
}
