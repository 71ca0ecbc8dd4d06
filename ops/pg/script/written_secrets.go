package script

import (
	"slices"
	"strings"

	pg_query "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

const (
	// maxParsedSecretBytes is the largest statement that findWrittenSecrets parses. In a longer INSERT it may take all
	// strings for secrets, so the limit must be at least the length of the SQL that people approve.
	maxParsedSecretBytes = 2 << 20
	// maxWriteStarts limits the attempts to find a write in a statement of a function body.
	maxWriteStarts = 4
)

var (
	writeStart = lazyregexp.New(`(?i)\b(?:insert\s+into|update)\s`)
	// returningInto matches the part of a write that is only valid in a function body.
	returningInto = lazyregexp.New(`(?is)\breturning\b[^']*\binto\b[^']*$`)
	// insertIntoSecretColumn matches the beginning of an INSERT that lists a column with a secret name.
	insertIntoSecretColumn = lazyregexp.New(`(?i)\binsert\s+into\s[^(]*\([^)]*` + secretNamePattern + `"?\s*[,)]`)
)

// findWrittenSecrets returns a function that reports whether an INSERT or UPDATE writes the string at an offset to a column
// with a secret name. If the parser cannot read such an INSERT, all its strings count as secrets.
func findWrittenSecrets(sql string) (isWrittenSecret func(offset int) bool) {
	offsets := map[int]bool{}
	var unparsed []scannedStatement

	s := scanner{text: sql}
	for hasMore := mayContainSecretName(sql); hasMore; {
		var p scannedStatement
		p, hasMore = s.nextStatement()
		text := sql[p.start:p.end]
		if !mayContainSecretName(text) || !writeStart.MatchString(text) {
			continue
		}

		var tree *pg_query.Node
		start := 0
		if p.depth <= maxDepth && p.commentDepth <= maxCommentDepth && len(text) <= maxParsedSecretBytes {
			tree, start = parseWrite(text)
		}
		if tree == nil && insertIntoSecretColumn.MatchString(text) {
			unparsed = append(unparsed, p)
		}
		for _, value := range listSecretColumnValues(tree) {
			for _, offset := range findConstantOffsets(value) {
				offsets[p.start+start+offset] = true
			}
		}
	}

	return func(offset int) bool {
		contains := func(p scannedStatement) bool { return p.start <= offset && offset < p.end }
		return offsets[offset] || slices.ContainsFunc(unparsed, contains)
	}
}

// parseWrite parses a statement, or the write at its end: in a function, BEGIN or IF … THEN may come first. start is the
// offset of the parsed part. The tree is nil if nothing can be parsed.
func parseWrite(text string) (tree *pg_query.Node, start int) {
	text = returningInto.ReplaceAllString(text, "")
	for _, match := range append([][]int{{0}}, writeStart.FindAllStringIndex(text, maxWriteStarts)...) {
		if tree, err := parseSingleStatement(text[match[0]:], 0); err == nil {
			return tree, match[0]
		}
	}
	return nil, 0
}

// listSecretColumnValues returns the expressions that a statement writes to columns with secret names.
func listSecretColumnValues(tree *pg_query.Node) (values []*pg_query.Node) {
	if tree == nil {
		return nil
	}

	addAssigned := func(targets []*pg_query.Node) {
		for _, target := range targets {
			if secretName.MatchString(target.GetResTarget().GetName()) {
				values = append(values, target.GetResTarget().GetVal())
			}
		}
	}
	sqltree.WalkMessages(tree.ProtoReflect(), func(m protoreflect.Message) {
		switch n := m.Interface().(type) {
		case *pg_query.UpdateStmt:
			addAssigned(n.GetTargetList())
		case *pg_query.InsertStmt:
			addAssigned(n.GetOnConflictClause().GetTargetList())
			values = append(values, listInsertedSecretValues(n)...)
		}
	})
	return values
}

func listInsertedSecretValues(insert *pg_query.InsertStmt) (values []*pg_query.Node) {
	source := insert.GetSelectStmt().GetSelectStmt()
	rows := [][]*pg_query.Node{source.GetTargetList()}
	for _, row := range source.GetValuesLists() {
		rows = append(rows, row.GetList().GetItems())
	}

	for i, column := range insert.GetCols() {
		if !secretName.MatchString(column.GetResTarget().GetName()) {
			continue
		}
		for _, row := range rows {
			if i < len(row) {
				values = append(values, row[i])
			}
		}
	}
	return values
}

// hashFunctions take a secret as their first argument.
var hashFunctions = strings.Fields("crypt digest md5 sha256 sha512 encode decode pgp_sym_encrypt")

// findConstantOffsets returns the offsets of the strings from which a value follows. A computed value has none, such as
// encode(gen_random_bytes(32), 'hex').
func findConstantOffsets(value *pg_query.Node) []int {
	switch n := value.GetNode().(type) {
	case *pg_query.Node_AConst:
		if n.AConst.GetSval() != nil {
			return []int{int(n.AConst.GetLocation())}
		}
	case *pg_query.Node_ResTarget:
		return findConstantOffsets(n.ResTarget.GetVal())
	case *pg_query.Node_TypeCast:
		return findConstantOffsets(n.TypeCast.GetArg())
	case *pg_query.Node_MultiAssignRef: // SET (name, token) = (…, …)
		if row, i := n.MultiAssignRef.GetSource().GetRowExpr().GetArgs(), int(n.MultiAssignRef.GetColno()); i <= len(row) {
			return findConstantOffsets(row[i-1])
		}
	case *pg_query.Node_FuncCall:
		arguments := n.FuncCall.GetArgs()
		if len(arguments) > 0 && slices.Contains(hashFunctions, sqltree.UnqualifiedName(n.FuncCall.GetFuncname())) {
			return findConstantOffsets(arguments[0])
		}
	case *pg_query.Node_AExpr:
		left, right := findConstantOffsets(n.AExpr.GetLexpr()), findConstantOffsets(n.AExpr.GetRexpr())
		if len(left) > 0 && len(right) > 0 {
			return append(left, right...)
		}
	}
	return nil
}
