package schema

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// State is a database after some statements of a plan. Its facts are those of the database at that moment.
type State struct {
	Facts
	factsBeforePlan Facts // only its roles and default grants are as they were

	changedTables map[string]tableVersion // the tables that the plan changed, as they were before it
	created       map[string]bool         // relations, functions, types and schemas that the plan creates
	moved         map[string]bool         // the new keys of relations that the plan has renamed or moved
	access        accessMap
	rowsChanged   map[string]bool   // tables whose rows the plan may have changed
	enumLabels    map[string]string // see EnumLabelsSQL
	alteredNames  map[string]bool   // names of objects that the plan altered or dropped, so that their dependencies may have changed
	newNames      map[string]bool   // names that the plan gave to functions, types and parts of them
	addsExtension bool              // the plan created an extension, which may have created relations
	runsCode      bool              // see RanUnknownCode
	folder        *State            // the tables that the migrations created, if there is no database to ask; see FindColumn

	initialSearchPath       []string // the search path of a session that has not set one
	session                 sessionSettings
	sessionAfterTransaction *sessionSettings // the settings that apply again after the transaction; nil if it changed none
}

// NewState returns the state before the first statement. Apply does not change f.
func NewState(f Facts) *State {
	initialSearchPath := slices.Clone(f.SearchPath)
	if f.SearchPathSetting != "" {
		initialSearchPath = ParseIdentifiers(f.SearchPathSetting)
	}
	f.SearchPath, f.Schemas = slices.Clone(f.SearchPath), slices.Clone(f.Schemas)
	f.Tables, f.Domains, f.Members = maps.Clone(f.Tables), maps.Clone(f.Domains), maps.Clone(f.Members)
	if f.Members == nil {
		f.Members = map[string][]string{}
	}
	f.mentionedBy = map[string]map[string]bool{}

	s := &State{Facts: f, enumLabels: map[string]string{}, initialSearchPath: initialSearchPath}
	s.access = accessMap{current: map[string]Access{}, overloads: map[string]map[string]bool{}}
	for key, a := range f.listObjects() {
		a.FormerKey = key
		s.access.assume(key, a)
	}
	for key, t := range f.Tables {
		s.recordMentions(key, t)
	}
	s.forgetPlan()
	return s
}

// forgetPlan empties the records of what the plan has changed.
func (s *State) forgetPlan() {
	s.changedTables = map[string]tableVersion{}
	s.factsBeforePlan, s.access.changes = s.Facts, map[string][]AccessChange{}
	s.created, s.newNames = map[string]bool{}, map[string]bool{}
	s.rowsChanged, s.alteredNames = map[string]bool{}, map[string]bool{}
	s.moved = map[string]bool{}
	s.addsExtension, s.runsCode = false, false
}

// ResetSessionForFile starts a new session, as dbbot does for each file.
func (s *State) ResetSessionForFile() {
	if s.Tables == nil {
		if s.folder == nil {
			s.folder = NewState(Facts{Tables: map[string]Table{}})
		}
		s.folder.ResetSessionForFile()
	}
	s.session = sessionSettings{role: s.Role, searchPath: s.initialSearchPath}
	s.sessionAfterTransaction = nil
	s.updateSearchPathAndSuperuser()
}

// IsCreated reports whether the plan has created the relation, function, type or schema.
func (s *State) IsCreated(key string) bool { return s.created[key] }

// IsMoved reports whether the plan has given a relation this name.
func (s *State) IsMoved(key string) bool { return s.moved[key] }

// ExistedBeforePlan reports whether a table existed before the plan, so that others use it and it may have rows. Without facts, the
// answer is yes.
func (s *State) ExistedBeforePlan(key string) bool { return !s.created[key] && !s.IsNewRelation(key) }

// MayHaveCreated reports whether the plan may have created an object with this name, in any schema.
func (s *State) MayHaveCreated(name string) bool {
	hasName := func(key string) bool { return strings.HasSuffix(key, "."+name) }
	return s.addsExtension || s.newNames[name] || slices.ContainsFunc(slices.Collect(maps.Keys(s.created)), hasName)
}

// ResolvesNamesAsBeforePlan reports whether the names in a statement certainly mean the same as before the plan.
func (s *State) ResolvesNamesAsBeforePlan(n *pg.Node) bool {
	isSame := !s.runsCode && !s.addsExtension && slices.Equal(s.session.searchPath, s.initialSearchPath)
	check := func(names ...string) {
		for _, name := range names {
			isSame = isSame && !s.alteredNames[name] && !s.created["schema "+name] && !s.MayHaveCreated(name)
		}
	}
	sqltree.WalkMessages(n.ProtoReflect(), func(m protoreflect.Message) {
		switch m := m.Interface().(type) {
		case *pg.RangeVar:
			check(m.GetSchemaname(), m.GetRelname())
		case *pg.FuncCall:
			check(sqltree.StringValues(m.GetFuncname())...)
		case *pg.CreateFunctionStmt:
			check(sqltree.StringValues(m.GetFuncname())...)
		case *pg.TypeName:
			check(sqltree.StringValues(m.GetNames())...)
		case *pg.A_Const: // an enum value, or the name of a sequence, which may begin with the name of its table
			text := m.GetSval().GetSval()
			check(text)
			for name := range s.alteredNames {
				isSame = isSame && !strings.Contains(text, name)
			}
		}
	})
	return isSame
}

// trackNewNames records names that created lacks.
func (s *State) trackNewNames(n *pg.Node) {
	for _, name := range []string{
		n.GetRenameStmt().GetNewname(),
		n.GetAlterEnumStmt().GetNewVal(),
		sqltree.UnqualifiedName(n.GetAlterDomainStmt().GetTypeName()),
		sqltree.UnqualifiedName(n.GetDefineStmt().GetDefnames()),
		sqltree.UnqualifiedName(n.GetCreateFunctionStmt().GetFuncname()),
	} {
		if name != "" {
			s.newNames[name] = true
		}
	}
	if n.GetAlterPublicationStmt() != nil || n.GetDropStmt().GetRemoveType() == pg.ObjectType_OBJECT_PUBLICATION {
		s.newNames["pg_publication_rel"] = true // nobody knows which tables are published now
	}
}

// HaveRowsChanged reports whether the plan may have changed rows of a table.
func (s *State) HaveRowsChanged(key string) bool { return s.rowsChanged[key] }

func (s *State) MarkRowsChanged(key string) {
	s.rowsChanged[key] = true
	s.rowsChanged[s.Tables[key].Parent] = true
}

// RanUnknownCode reports whether a statement of the plan ran code that may have changed anything.
func (s *State) RanUnknownCode() bool { return s.runsCode }

// EnumLabelsSQL returns the labels of an enum that the plan creates, as a list of SQL strings. It returns "" for other types.
func (s *State) EnumLabelsSQL(t *pg.TypeName) string {
	return s.enumLabels[s.KeyOfNamedObject("type", sqltree.StringValues(t.GetNames()), "")]
}

// Apply changes the state as a statement changes the database. index is the statement's position in the plan.
func (s *State) Apply(statement script.Statement, index int) {
	n := statement.Node
	s.access.statement = index
	s.trackFolderTables(statement, index)
	if n.GetCreateTableAsStmt() != nil || n.GetSelectStmt().GetIntoClause() != nil {
		s.rowsChanged[s.KeyOfRelation(sqltree.CreatedRelation(n))] = true
	}
	s.trackRights(n)
	s.trackSettings(n)
	if sqltree.IsTransactionBoundary(n) {
		s.restoreSessionAfterTransaction()
	}
	s.runsCode = s.runsCode || RunsUnknownCode(statement)
	s.addsExtension = s.addsExtension || n.GetCreateExtensionStmt() != nil
	s.trackNewNames(n)
	if !sqltree.UsesPlanner(n) {
		for _, mentioned := range NamesInStatements(n) {
			s.alteredNames[mentioned.Name] = true
		}
	}
	switch n := n.GetNode().(type) {
	case *pg.Node_CreateSchemaStmt:
		if s.Schemas != nil {
			name := cmp.Or(n.CreateSchemaStmt.GetSchemaname(), n.CreateSchemaStmt.GetAuthrole().GetRolename())
			s.Schemas = append(s.Schemas, name)
			s.updateSearchPathAndSuperuser()
		}
	case *pg.Node_CreateEnumStmt:
		key, _ := s.CreatedObject(statement.Node)
		_, s.enumLabels[key], _ = strings.Cut(strings.TrimRight(sqltree.Deparse(statement.Node), ");"), " AS ENUM (")
	case *pg.Node_AlterEnumStmt:
		delete(s.enumLabels, s.KeyOfNamedObject("type", sqltree.StringValues(n.AlterEnumStmt.GetTypeName()), ""))
	case *pg.Node_CreateDomainStmt:
		s.trackDomain(n.CreateDomainStmt.GetDomainname(), n.CreateDomainStmt.GetTypeName(), n.CreateDomainStmt.GetConstraints()...)
	case *pg.Node_AlterDomainStmt:
		s.trackDomain(n.AlterDomainStmt.GetTypeName(), nil, n.AlterDomainStmt.GetDef())
	case *pg.Node_RenameStmt:
		s.trackRename(n.RenameStmt)
	case *pg.Node_AlterObjectSchemaStmt:
		if r := n.AlterObjectSchemaStmt.GetRelation(); r != nil {
			s.moveRelation(s.KeyOfRelation(r), RelationKey(n.AlterObjectSchemaStmt.GetNewschema(), r.GetRelname()))
		}
	case *pg.Node_AlterTableStmt:
		s.trackAlterTable(n.AlterTableStmt)
	case *pg.Node_IndexStmt:
		key := s.KeyOfRelation(n.IndexStmt.GetRelation())
		if !s.SkipsExistingIndex(n.IndexStmt) {
			s.updateTable(key, func(t *Table) { t.Indexes = append(slices.Clone(t.Indexes), NewIndex(key, n.IndexStmt)) })
		}
	case *pg.Node_DropStmt:
		for _, o := range n.DropStmt.GetObjects() {
			s.trackDrop(n.DropStmt, o)
		}
	case *pg.Node_DeleteStmt:
		if d := n.DeleteStmt; d.GetWhereClause() == nil && len(d.GetUsingClause()) == 0 {
			s.trackTruncate(s.KeyOfRelation(d.GetRelation()))
		}
	case *pg.Node_TruncateStmt:
		for _, r := range n.TruncateStmt.GetRelations() {
			s.trackTruncate(s.KeyOfRelation(r.GetRangeVar()))
		}
	}
}

// RunsUnknownCode reports whether a statement runs code that may change any rows.
func RunsUnknownCode(s script.Statement) bool {
	n := s.Node
	selectsFunction := slices.ContainsFunc(n.GetSelectStmt().GetTargetList(), func(target *pg.Node) bool {
		return target.GetResTarget().GetVal().GetFuncCall() != nil
	})
	runsCode := selectsFunction || n.GetDoStmt() != nil || n.GetCallStmt() != nil || n.GetExecuteStmt() != nil
	return runsCode && !s.OnlyChecks || s.MovesPartitionRows
}

// tableVersion is a table at one moment, or its absence.
type tableVersion struct {
	table  Table
	exists bool
}

// setTable adds or replaces a table. Only setTable and deleteTable may change Tables.
func (s *State) setTable(key string, t Table) {
	s.saveTableBeforePlan(key)
	s.Tables[key] = t
	s.recordMentions(key, t)
}

func (s *State) deleteTable(key string) {
	s.saveTableBeforePlan(key)
	delete(s.Tables, key)
}

// updateTable changes the facts about a table, if it exists.
func (s *State) updateTable(key string, change func(*Table)) {
	if t, found := s.Tables[key]; found {
		change(&t)
		s.setTable(key, t)
	}
}

func (s *State) saveTableBeforePlan(key string) {
	if _, isSaved := s.changedTables[key]; !isSaved {
		t, exists := s.Tables[key]
		s.changedTables[key] = tableVersion{t, exists}
	}
}

func (s *State) TableBeforePlan(key string) (t Table, existed bool) {
	if before, isChanged := s.changedTables[key]; isChanged {
		return before.table, before.exists
	}
	t, existed = s.Tables[key]
	return t, existed
}

// recordMentions adds the indexes, partitions, parent and referenced tables of a table to Facts.mentionedBy.
func (s *State) recordMentions(key string, t Table) {
	schema, _ := SplitKey(key)
	indexes := ops.Map(t.Indexes, func(i Index) string { return RelationKey(schema, i.Name) })
	referenced := ops.Map(t.Constraints, func(c Constraint) string { return c.ReferencedTable })
	for _, mentioned := range slices.Concat(indexes, referenced, t.Partitions, []string{t.Parent}) {
		if mentioned != "" {
			addToSet(s.mentionedBy, mentioned, key)
		}
	}
}
