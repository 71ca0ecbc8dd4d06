package vercel

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/platform/logsource"
	"github.com/dbbot/dbbot/ops/platform/rest"
)

const (
	maxBuildLines = 100 // lines of a build's output that dbbot requests
	maxLineLength = 300
	maxLogLines   = 500 // errors of the application that dbbot requests
	minLogLines   = 50  // dbbot requests fewer errors if the answer is too large, but not fewer than this
)

// migrationCommandPattern matches commands with which a build changes a database.
var migrationCommandPattern = lazyregexp.New(
	`\b(?:prisma\s+(?:migrate\s+(?:deploy|dev|reset)|db\s+(?:push|migrate|update|init|sign))|drizzle-kit\s+(?:migrate|push))\b`)

// FindBuildMigration returns the command with which a build migrated the database, or an empty string. Package managers print the commands
// that they run. The output of a finished build does not change, and dbbot asks only about the live one, so the project caches the last
// result.
func (p *Project) FindBuildMigration(ctx context.Context, deployment string) (migrationCommand string, _ error) {
	if cached := p.lastBuild.Load(); cached != nil && cached.deployment == deployment {
		return cached.command, nil
	}
	lines, err := p.readBuildLines(ctx, deployment, "forward")
	command := migrationCommandPattern.FindString(strings.Join(lines, "\n"))
	if len(lines) > 0 { // an empty output may not be complete yet
		p.lastBuild.Store(&buildMigration{deployment, command})
	}
	return command, err
}

// buildMigration is the migration command in the output of a deployment's build.
type buildMigration struct{ deployment, command string }

// ReadBuildLog returns the end of a build's output, the oldest line first, without secrets.
func (p *Project) ReadBuildLog(ctx context.Context, deployment string) ([]string, error) {
	return p.readBuildLines(ctx, deployment, "backward")
}

func (p *Project) readBuildLines(ctx context.Context, deployment, direction string) (lines []string, err error) {
	var answer []struct {
		Text    rest.LenientText
		Payload struct{ Text rest.LenientText } // each event has one of the two texts
	}
	query := url.Values{"direction": {direction}, "limit": {strconv.Itoa(maxBuildLines)}}
	if err := p.service.Get(ctx, "/v3/deployments/"+url.PathEscape(deployment)+"/events", query, &answer); err != nil {
		return nil, err
	}
	if direction == "backward" {
		slices.Reverse(answer)
	}
	for _, event := range answer {
		for line := range strings.Lines(ops.Redact(string(event.Text + event.Payload.Text))) {
			line = strings.TrimSpace(line)
			if line != "" {
				lines = append(lines, ops.Printable(line, maxLineLength))
			}
		}
	}
	return lines, nil
}

// readProjectAndOwnerIDs returns the ids of the project and its owner, for requests that accept no names.
func (p *Project) readProjectAndOwnerIDs(ctx context.Context) (project, owner string, _ error) {
	var answer struct{ ID, AccountID rest.LenientText }
	err := p.service.Get(ctx, "/v9/projects/"+url.PathEscape(p.name), nil, &answer)
	return string(answer.ID), string(answer.AccountID), p.explainNotFound(err)
}

// FetchLog returns the errors that the application logged while it answered requests.
func (p *Project) FetchLog(ctx context.Context, since time.Time) (lines []logsource.Line, hasMore bool, err error) {
	project, owner, err := p.readProjectAndOwnerIDs(ctx)
	if err != nil {
		return nil, false, err
	}
	query := map[string]any{
		"event": "vercel.log", "scope": map[string]any{"ownerId": owner, "projectIds": []string{project}},
		"timeRange": map[string]string{"start": since.UTC().Format(time.RFC3339), "end": time.Now().UTC().Format(time.RFC3339)},
		"filter":    "(environment:production) AND (level:error OR level:fatal)",
		"select":    []string{"message", "level", "requestPath", "deploymentId"}, "order": "desc",
	}
	var answer struct {
		Events []struct {
			Message, RequestPath rest.LenientText
			Timestamp            rest.RFC3339Time
		}
		Pagination struct{ HasMore bool }
		Meta       struct{ ExcludedIntervals []struct{} } // the periods that Vercel has not searched
	}
	for limit := maxLogLines; ; limit /= 2 {
		query["limit"] = limit
		err = p.service.PostQuery(ctx, "/v1/observability/events", query, &answer)
		if rest.RefusalStatus(err) != http.StatusRequestEntityTooLarge || limit < 2*minLogLines {
			break
		}
	}
	if err != nil {
		return nil, false, explainLogRefusal(err)
	}
	for _, e := range answer.Events {
		path, _, _ := strings.Cut(string(e.RequestPath), "?") // the query may contain personal data
		lines = append(lines, logsource.Line{
			At: e.Timestamp.Time, Severity: "ERROR",
			Message: rest.PrintableFirstLine(string(e.Message), maxLineLength), RequestPath: rest.PrintableFirstLine(path, maxNameLength),
		})
	}
	return lines, answer.Pagination.HasMore || len(answer.Meta.ExcludedIntervals) > 0, nil
}

// explainLogRefusal says what to do if the token may not read the log.
func explainLogRefusal(err error) error {
	switch rest.RefusalStatus(err) {
	case http.StatusForbidden, http.StatusPaymentRequired, http.StatusNotFound:
		return &ops.Error{
			Message: "Vercel does not allow this token to read the application's log.",
			Hint:    "Open the project at Vercel, Logs. A token for the whole team may work where a project token does not.", Cause: err,
		}
	}
	return err
}

type Environment string

// Every project has these environments.
const (
	ForProduction  Environment = "production"
	ForPreview     Environment = "preview"
	ForDevelopment Environment = "development"
)

func Environments() []Environment { return []Environment{ForProduction, ForPreview, ForDevelopment} }

// Variable says where a variable is set. It has no value, because dbbot never reads values.
type Variable struct {
	Name         string
	Environments []Environment
	Branch       string // set if the variable applies only to previews of this branch
	ChangedAt    time.Time
}

type Variables struct {
	All         []Variable
	HiddenCount int  // production variables that the token may not see
	LacksShared bool // dbbot could not read the variables that several projects of the team share
}

// ListVariables reads names, environments and times. Vercel also sends the values, but the types here have no field for them.
func (p *Project) ListVariables(ctx context.Context) (Variables, error) {
	var own struct {
		Envs                     []variable
		HiddenProductionEnvCount int
	}
	if err := p.service.Get(ctx, "/v10/projects/"+url.PathEscape(p.name)+"/env", nil, &own); err != nil {
		return Variables{}, p.explainNotFound(err)
	}
	var shared struct{ Data []variable }
	id, _, err := p.readProjectAndOwnerIDs(ctx)
	if err == nil {
		err = p.service.Get(ctx, "/v1/env", url.Values{"projectId": {id}}, &shared)
	}
	found := Variables{HiddenCount: own.HiddenProductionEnvCount, LacksShared: err != nil}
	for _, v := range slices.Concat(own.Envs, shared.Data) {
		found.All = append(found.All, Variable{
			Name: rest.PrintableFirstLine(string(v.Key), maxNameLength), Environments: v.Target,
			Branch: rest.PrintableFirstLine(string(v.GitBranch), maxNameLength), ChangedAt: cmp.Or(v.UpdatedAt, v.CreatedAt).Time,
		})
	}
	return found, nil
}

type variable struct {
	Key, GitBranch       rest.LenientText
	Target               environmentList
	CreatedAt, UpdatedAt rest.UnixMillisTime
}

// environmentList is a word or a list of words in Vercel's answers.
type environmentList []Environment

// UnmarshalJSON never fails. The list stays empty if the value is neither.
func (e *environmentList) UnmarshalJSON(b []byte) error {
	var single Environment
	if json.Unmarshal(b, &single) == nil && single != "" {
		*e = environmentList{single}
		return nil
	}
	var list []Environment
	_ = json.Unmarshal(b, &list)
	*e = list
	return nil
}

// FindMigrationCommand returns the command with which a line of a build script changes a database, or an empty string.
func FindMigrationCommand(script string) string { return migrationCommandPattern.FindString(script) }
