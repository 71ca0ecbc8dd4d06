package schema

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// sessionSettings has the settings that decide which tables and rights later statements of the file have. dbbot resets them before the
// next file.
type sessionSettings struct {
	role       string
	searchPath []string // as in the setting search_path
}

// SessionRole returns the role with whose rights the next statement runs.
func (s *State) SessionRole() string { return s.session.role }

// updateSearchPathAndSuperuser sets the schemas in which the session looks for names. As in PostgreSQL, these are the existing schemas of
// its search path, and "$user" is the role's own schema.
func (s *State) updateSearchPathAndSuperuser() {
	var path []string
	for _, name := range s.session.searchPath {
		if name == "$user" {
			name = s.session.role
		}
		if s.Schemas == nil && name != "" || slices.Contains(s.Schemas, name) {
			path = append(path, name)
		}
	}
	if len(path) == 0 && s.session.searchPath != nil {
		path = []string{""} // PostgreSQL finds no name without a schema
	}
	s.SearchPath = path
	if s.Superusers != nil {
		s.Superuser = slices.Contains(s.Superusers, s.session.role)
	}
}

// ParseIdentifiers parses a list of names as PostgreSQL does: names without quotes become lower case.
func ParseIdentifiers(text string) []string {
	names := ParseStatement("SET search_path TO " + text).GetVariableSetStmt().GetArgs()
	return append([]string{}, ops.Map(names, sqltree.StringConstant)...)
}

// trackSettings records changes of the role and the search path by SET, RESET, DISCARD ALL and set_config.
func (s *State) trackSettings(n *pg.Node) {
	v := n.GetVariableSetStmt()
	if n.GetDiscardStmt().GetTarget() == pg.DiscardMode_DISCARD_ALL || v.GetKind() == pg.VariableSetKind_VAR_RESET_ALL {
		s.changeSessionSettings(forSession, func(settings *sessionSettings) {
			settings.searchPath = s.initialSearchPath
			if v == nil { // only DISCARD ALL resets the role, too
				settings.role = s.Role
			}
		})
		return
	}
	for _, c := range script.SetConfigCalls(n) {
		s.changeSessionSettings(c.Local, func(settings *sessionSettings) {
			switch c.Name {
			case "search_path":
				settings.searchPath = ParseIdentifiers(c.Value)
			case "role":
				settings.role = c.Value
			}
		})
	}
	isReset := v.GetKind() != pg.VariableSetKind_VAR_SET_VALUE
	values := ops.Map(v.GetArgs(), sqltree.StringConstant)
	s.changeSessionSettings(v.GetIsLocal(), func(settings *sessionSettings) {
		switch strings.ToLower(v.GetName()) {
		case "search_path":
			settings.searchPath = values
			if isReset {
				settings.searchPath = s.initialSearchPath
			}
		case "role", "session_authorization":
			settings.role = s.Role
			if !isReset && len(values) == 1 && !strings.EqualFold(values[0], "none") {
				settings.role = values[0]
			}
		}
	})
}

// forSession is the value of changeSessionSettings' parameter isLocal for a change that outlives the transaction.
const forSession = false

// changeSessionSettings changes settings until the end of the transaction (isLocal) or of the file.
func (s *State) changeSessionSettings(isLocal bool, change func(*sessionSettings)) {
	if isLocal && s.sessionAfterTransaction == nil {
		before := s.session
		s.sessionAfterTransaction = &before
	}
	if !isLocal && s.sessionAfterTransaction != nil {
		change(s.sessionAfterTransaction)
	}
	change(&s.session)
	s.updateSearchPathAndSuperuser()
}

// restoreSessionAfterTransaction undoes the changes that applied only to the transaction.
func (s *State) restoreSessionAfterTransaction() {
	if s.sessionAfterTransaction != nil {
		s.session, s.sessionAfterTransaction = *s.sessionAfterTransaction, nil
		s.updateSearchPathAndSuperuser()
	}
}
