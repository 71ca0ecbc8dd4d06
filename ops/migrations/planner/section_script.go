package planner

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// parseSection gives the statements the transactions that they have in the tool.
func (f *File) parseSection() script.Script {
	s := f.section
	if s.refusalReason != "" {
		return script.Script{RefusalReason: s.refusalReason, Mode: script.AsWritten}
	}

	parse := script.ParseCommittedAtEnd
	if s.isOutsideTransaction {
		parse = script.Parse
	}
	parsed := parse(f.SQL)
	if len(parsed.Statements) == 0 {
		return parsed
	}

	reason := cmp.Or(s.findCutStatement(f.SQL, parsed.Statements), s.markTransactions(parsed.Statements))
	if reason != "" {
		return script.Script{RefusalReason: reason, Mode: script.AsWritten}
	}
	if parsed.Mode != script.AsWritten {
		parsed.Mode = chooseSectionMode(parsed.Statements)
	}
	return parsed
}

// findCutStatement asks the parser about each message that does not end exactly where a statement does.
func (s *section) findCutStatement(sql []byte, statements []script.Statement) (reason string) {
	isBoundary := map[int]bool{}
	for _, statement := range statements {
		isBoundary[statement.Offset] = true
	}

	start := 0
	for _, end := range s.messageEnds {
		if end < len(sql) && !isBoundary[end-len("\n")] && isIncomplete(sql[start:end]) {
			line := bytes.Count(sql[:end], []byte("\n"))
			return fmt.Sprintf("%s cuts a statement at the semicolon in line %d. %s", s.tool.tool, line, s.tool.cutFix)
		}
		start = end
	}
	return ""
}

func isIncomplete(message []byte) bool {
	parsed := script.ParseCommittedAtEnd(message)
	return parsed.ParseError != "" || parsed.RefusalReason != ""
}

// findMessage returns the index of the message in which the tool sends a statement.
func (s *section) findMessage(statement script.Statement) int {
	index, _ := slices.BinarySearch(s.messageEnds, statement.Offset+ops.FirstSQLTokenOffset(statement.Text)+1)
	return index
}

// markTransactions returns why the tool would fail, or "". Outside a transaction, PostgreSQL commits each message.
func (s *section) markTransactions(statements []script.Statement) (reason string) {
	isOpen, beginsMessage, commitLine := !s.isOutsideTransaction, true, 0
	for i := range statements {
		statement := &statements[i]
		endsMessage := i == len(statements)-1 || s.findMessage(*statement) != s.findMessage(statements[i+1])

		switch {
		case !isOpen && beginsMessage && endsMessage:
			statement.ForbidsTransaction = statement.ForbidsTransaction || statement.Node.GetCallStmt() != nil
		case !statement.ForbidsTransaction || mayRunInTransaction(*statement):
			statement.ForbidsTransaction = false
		default:
			return fmt.Sprintf("Line %d (%s) cannot run in a transaction. It %s",
				statement.Line, statement.Tag, s.tool.tool.Definition().Advice.NoTransaction)
		}

		if sqltree.IsTransactionBoundary(statement.Node) {
			isOpen = !statement.EndsTransaction() || statement.Node.GetTransactionStmt().GetChain()
			commitLine = statement.Line
		}
		statement.IsFollowedByCommit = endsMessage && !isOpen
		beginsMessage = endsMessage
	}

	if s.tool.ownCommitFix != "" && !s.isOutsideTransaction && !isOpen {
		return fmt.Sprintf("Line %d ends the transaction of %s, which then fails. %s",
			commitLine, s.tool.tool, s.tool.ownCommitFix)
	}
	return ""
}

// mayRunInTransaction is true for the statements about which only the server can tell.
func mayRunInTransaction(s script.Statement) bool {
	return s.Node.GetDoStmt() != nil || s.Node.GetCallStmt() != nil || s.Node.GetAlterEnumStmt() != nil
}

func chooseSectionMode(statements []script.Statement) script.RunMode {
	last := len(statements) - 1
	commitCount := len(ops.Filter(statements[:last], func(s script.Statement) bool { return s.IsFollowedByCommit }))
	switch {
	case commitCount == 0 && !statements[last].ForbidsTransaction:
		return script.InTransaction
	case commitCount == last:
		return script.OneByOne
	}
	return script.AsWritten
}
