package standin

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

var (
	// extensionStatement matches a statement in a body, up to its end or to the end of the string that contains it.
	extensionStatement = lazyregexp.New(`(?i)\b(create|alter|drop)\s+extension\b[^;'$]*`)
	extensionCatalogue = lazyregexp.New(`(?i)\b(pg_catalog\.)?pg_extension\b`)
)

// Rewrite returns SQL that does with the stand-ins what the statement does with their extensions. It returns the
// statement's own text if that needs no change. Otherwise the session needs BuildSessionSQL.
func Rewrite(s script.Statement) string {
	text := strings.ToLower(s.Text)
	if !slices.ContainsFunc(ListNames(), func(name string) bool { return strings.Contains(text, name) }) {
		return s.Text
	}

	if call := buildCall(s.Node); call != "" {
		return call
	}
	if s.Node.GetSelectStmt() != nil {
		return replaceCatalogue(s.Text)
	}

	options := s.Node.GetDoStmt().GetArgs()
	language := findOptionText(options, "language")
	body := blankComments(findOptionText(options, "as"))
	rewritten := RewriteBlock(body)
	if rewritten == body || language != "" && language != "plpgsql" {
		return s.Text
	}
	return "DO " + ops.QuoteLiteral(rewritten)
}

// RewriteBlock is Rewrite for the body of a DO block, without its comments.
func RewriteBlock(body string) string {
	return extensionStatement.ReplaceAllStringFunc(replaceCatalogue(body), func(statement string) string {
		if call := buildCall(parseStatement(statement)); call != "" {
			return call
		}
		return statement
	})
}

// MayCreateRealExtension reports whether code creates an extension that has a stand-in, or one whose name is unknown.
func MayCreateRealExtension(code string) bool {
	return slices.ContainsFunc(extensionStatement.FindAllStringSubmatch(code, -1), func(found []string) bool {
		if !strings.EqualFold(found[1], "create") {
			return false
		}

		created := parseStatement(found[0]).GetCreateExtensionStmt()
		return created == nil || Exists(created.GetExtname())
	})
}

// ListExtensions returns those that a statement creates, changes, describes or drops.
func ListExtensions(n *pg.Node) []string {
	const extension = pg.ObjectType_OBJECT_EXTENSION
	switch {
	case n.GetCreateExtensionStmt() != nil:
		return []string{n.GetCreateExtensionStmt().GetExtname()}
	case n.GetAlterExtensionStmt() != nil:
		return []string{n.GetAlterExtensionStmt().GetExtname()}
	case n.GetAlterObjectSchemaStmt().GetObjectType() == extension:
		return []string{n.GetAlterObjectSchemaStmt().GetObject().GetString_().GetSval()}
	case n.GetCommentStmt().GetObjtype() == extension:
		return []string{n.GetCommentStmt().GetObject().GetString_().GetSval()}
	case n.GetDropStmt().GetRemoveType() == extension:
		return sqltree.StringValues(n.GetDropStmt().GetObjects())
	}
	return nil
}

// buildCall returns "" unless the statement is about an extension with a stand-in.
func buildCall(n *pg.Node) string {
	names := ListExtensions(n)
	if !slices.ContainsFunc(names, Exists) {
		return ""
	}

	if create := n.GetCreateExtensionStmt(); create != nil {
		if home := findOptionText(create.GetOptions(), "schema"); home != "" {
			return formatCall("create", names[0], create.GetIfNotExists(), home)
		}
		return formatCall("create", names[0], create.GetIfNotExists())
	}

	if drop := n.GetDropStmt(); drop != nil {
		cascades := drop.GetBehavior() == pg.DropBehavior_DROP_CASCADE
		formatDrop := func(name string) string { return formatCall("drop", name, drop.GetMissingOk(), cascades) }
		return strings.Join(ops.Map(names, formatDrop), "; ")
	}

	if move := n.GetAlterObjectSchemaStmt(); move != nil {
		return formatCall("move", names[0], move.GetNewschema())
	}
	return formatCall("require", names[0])
}

// formatCall calls one of procedures.sql. It uses no quotation marks, because the call may be part of a string.
func formatCall(verb string, arguments ...any) string {
	literals := ops.Map(arguments, func(argument any) string {
		text := fmt.Sprint(argument)
		tag := "$dbbot_" + hex.EncodeToString([]byte(text)) + "$" // longer than the text, which so cannot contain it
		return tag + text + tag
	})
	return "CALL pg_temp.dbbot_" + verb + "_extension(" + strings.Join(literals, ", ") + ")"
}

func replaceCatalogue(code string) string {
	return extensionCatalogue.ReplaceAllString(code, "pg_temp.dbbot_extensions")
}

// blankComments keeps line breaks, which join two strings.
func blankComments(code string) string {
	return sqltree.ReplaceTokens(code, func(kind ops.SQLTokenKind, token string) string {
		if kind == ops.SQLBlank && strings.TrimSpace(token) != "" {
			return "\n"
		}
		return token
	})
}

func findOptionText(options []*pg.Node, name string) string {
	return script.FindOption(options, name).GetArg().GetString_().GetSval()
}

// parseStatement returns nil unless the text is one valid statement.
func parseStatement(text string) *pg.Node {
	statements := script.Parse([]byte(text)).Statements
	if len(statements) != 1 {
		return nil
	}
	return statements[0].Node
}
