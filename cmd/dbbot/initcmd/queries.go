package initcmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/policy"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/query"
	"github.com/dbbot/dbbot/ops/sql/sqltree"
)

// offerQueries offers /db query for each database of this run. dbbot works without it, so init goes on after an error, unless
// --query has asked for it.
func (s *setupRun) offerQueries(ctx context.Context) error {
	if s.cfg.Policy == nil || s.remainingTask != "" {
		if s.Query != "" {
			fmt.Fprintln(s.process.Stderr, "/db query stays off until dbbot has its roles and its approvers.")
		}
		return nil
	}

	for _, d := range s.databases {
		question := "Turn on /db query for " + d.Name + "? People can then read rows, which pass through Slack."
		switch {
		case d.QueryURL != "":
		case s.Query != "":
			if err := s.turnOnQueries(ctx, d); err != nil {
				return err
			}
		case s.prompt.onlyAtTerminal().askNoYes(question):
			terminal.PrintError(s.process.Stderr, s.turnOnQueries(ctx, d))
		}
	}
	if s.Query == "" && !s.process.IsInteractive && s.databases[0].QueryURL == "" {
		fmt.Fprintln(s.process.Stderr, "/db query is off. To let people read rows, add --query with their group, such as --query leads.")
	}
	return nil
}

// turnOnQueries writes the settings only after the role exists, and creates the role only if the settings are valid.
func (s *setupRun) turnOnQueries(ctx context.Context, d databaseSetup) error {
	text, err := s.askForQueryRule(d)
	if err != nil {
		return err
	}
	variable := s.secretVariableName(d.Database, "QUERY_URL")
	settings := "query_url: ${" + variable + "}\n"
	if len(d.Hide) == 0 {
		settings += s.askForHiddenColumns()
	}
	text = insertDatabaseSettings(text, d.Database, settings)

	roles, err := s.chooseRoles(ctx, d)
	if err != nil {
		return err
	}
	role := roles["query"]
	if !role.exists {
		s.switchToAdministrator(ctx, &d)
	}
	secrets := map[string]string{variable: d.urlForRole(role.name, role.password)}
	if err := s.validateConfig(text, secrets); err != nil {
		return newManualQuerySetupError(err)
	}
	if err := s.createQueryRole(ctx, d, role); err != nil {
		return &ops.Error{
			Message: "/db query stays off, because its role could not be created: " + ops.Redact(terminal.InnermostErrorMessage(err)),
			Hint:    "The manual's page on queries has the SQL for somebody who can create roles.",
		}
	}
	if err := s.writeConfig(text, secrets); err != nil {
		return err
	}
	return s.grantColumns(ctx, d)
}

func newManualQuerySetupError(cause error) error {
	return &ops.Error{
		Message: "/db query stays off, because dbbot could not add its settings to the configuration.",
		Hint:    "Add them as the manual's page on queries describes.", Cause: cause,
	}
}

// askForQueryRule returns the configuration's text with a rule that lets somebody query the database.
func (s *setupRun) askForQueryRule(d databaseSetup) (string, error) {
	if allowed := s.findRule(d.Database, policy.QueryRows).Allow; len(allowed) > 0 {
		fmt.Fprintln(s.process.Stderr, "The policy allows queries for "+ops.JoinNames(allowed, len(allowed))+".")
		return s.configText, nil
	}

	groups := s.listGroups()
	chosen, problem := parseChosenNames(groups, s.Query)
	if problem != "" {
		return "", terminal.NewUsageError(problem+" in --query.", "Name "+policy.JoinWithOr(groups)+".")
	}
	if s.Query == "" {
		chosen = s.prompt.chooseFromList("Who can read rows? (Enter: nobody)", groups)
	}
	if len(chosen) == 0 {
		return "", &ops.Error{Message: "/db query stays off."}
	}

	allowed := ops.Map(chosen, func(i int) string { return groups[i] })
	return setSetting(s.configText, s.rulePath(d.Database, policy.QueryRows)+".allow", "["+strings.Join(allowed, ", ")+"]")
}

func (s *setupRun) listGroups() []string {
	return append(slices.Sorted(maps.Keys(s.cfg.Groups)), policy.Everyone)
}

// askForHiddenColumns returns the setting hide, or "".
func (s *setupRun) askForHiddenColumns() string {
	answer := s.Hide
	for {
		if s.Hide == "" {
			answer, _ = s.prompt.onlyAtTerminal().readLine("Columns named like a password, token or key stay hidden.\n" +
				"Which others, such as users.email, *.phone? (Enter: none)")
		}

		columns, areValid := parseColumns(answer)
		switch {
		case len(columns) == 0:
			return ""
		case areValid || s.Hide != "": // Run has checked the flag
			return "hide: [" + strings.Join(ops.Map(columns, strconv.Quote), ", ") + "]\n"
		}
		fmt.Fprintln(s.process.Stderr, columnRule)
	}
}

const columnRule = "Write each column as table.column."

func splitList(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }

func parseColumns(list string) (columns []string, areValid bool) {
	columns = splitList(list)
	return columns, !slices.ContainsFunc(columns, func(column string) bool {
		_, isValid := query.ParsePattern(column)
		return !isValid
	})
}

// createQueryRole also accepts an existing role, because another database of the server may use it.
func (s *setupRun) createQueryRole(ctx context.Context, d databaseSetup, role ownRole) error {
	conn, err := d.openAsOwner(ctx)
	if err != nil {
		return err
	}
	defer connect.Close(conn)

	statements := roleStatements{required: []string{query.CreateRoleSQL(role.name, d.owner.Database), setPasswordSQL(role.name, role.password)}}
	if role.exists {
		statements.required = []string{"GRANT CONNECT ON DATABASE " + sqltree.QuoteIdentifier(d.owner.Database) + " TO " + role.name + ";"}
	}
	if statements.optional, err = query.PlanOptionalRights(ctx, conn, role.name, !role.exists); err != nil {
		return err
	}
	return s.execRoleStatements(ctx, d, statements)
}

func (s *setupRun) grantColumns(ctx context.Context, d databaseSetup) error {
	databases := s.cfg.QueryDatabases()
	for i := range databases {
		if databases[i].Name == d.Name {
			databases[i].OwnerURL = cmp.Or(d.MigrateURL, d.owner.DirectURL())
		}
	}

	service := query.NewService(databases)
	grants, err := service.PlanGrants(ctx, d.Name)
	if err == nil {
		err = service.ApplyGrants(ctx, d.Name, grants)
	}
	if err != nil {
		return &ops.Error{
			Message: "The columns are not granted yet. " + ops.ErrorMessage(err, ""),
			Hint:    "Type /db columns grant " + d.Name + " in Slack.", Cause: err,
		}
	}

	fmt.Fprintf(s.process.Stderr, "Granted %s to the role %s.\n", ops.FormatCount(len(grants.Granted), "column"), grants.Role)
	if len(grants.Hidden) > 0 {
		fmt.Fprintln(s.process.Stderr, "Hidden: "+strings.Join(ops.Map(grants.Hidden, ops.PrintableName), ", ")+".")
	}
	return nil
}
