package parse

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

// problem describes sentences that report a problem, and the question that explains it. dbbot looks for problems before the names of
// commands and tables: "customers can't check out" is not about /db check, and "someone deleted orders" not about the size of orders.
type problem struct {
	path  string
	needs [][]string // the sentence has a word of each list
	lacks []string   // the sentence has none of these words, which mean something else
}

var (
	// impossibleWords say that somebody cannot do something. They have no apostrophes: findProblem removes those.
	impossibleWords = strings.Fields("cannot cant couldnt didnt doesnt dont fail failed failing fails impossible never no nobody none noone not " +
		"refused refuses rejected stopped unable wont")
	// customerActions are what customers do in an application.
	customerActions = strings.Fields("basket book booking bookings buy buying card cards cart checkout check " +
		"download email emails invoice invoices jobs log login " +
		"load loading loads logins logon order ordering orders paid pay paying payment payments photos purchase purchases register registration save see " +
		"sell sign signin signup submit subscribe upload webhook webhooks work working works")
	customers    = strings.Fields("buyers client clients customer customers everybody everyone guests merchants partners people users visitors")
	troubleWords = strings.Fields("angry blank broken complain complained complaining complaints error errors problem problems strange stuck " +
		"trouble waiting weird wrong")
	// technicalWords are in sentences about databases, and in messages of programs. The phrase table knows those better.
	technicalWords = strings.Fields("alarm alarms alert alerts backup backups branch build column commit connect connection connections constraint " +
		"database db deploy deployment exception extension fatal file health index indexes lock locks logs memory migrate migration " +
		"migrations module network permission postgres process queries query reach redis relation release replica replication request requests " +
		"resolve restore role rollback row rows schema slot slots slow space sql statement table tables transaction type undefined vacuum")
	lossWords = strings.Fields("cleared deleted destroyed dropped emptied erased messed nuked overwrote overwritten purged removed truncated wiped")
	// changeWords mean a loss only together with one of mistakeWords.
	changeWords = append(strings.Fields("changed delete deleting drop edited modified overwrite purge ran remove replaced reset rm set truncate "+
		"update updated wipe"), lossWords...)
	lossCauses   = strings.Fields("colleague coworker he i intern ive job junior script she somebody someone support they we weve")
	mistakeWords = strings.Fields("accident accidental accidentally accidentaly accidently inadvertently instead mistake mistakenly oops ooops " +
		"unintentionally ups whoops wrong wrongly")
	storedData      = strings.Fields("column columns data database databases db prod production records rows schema table tables")
	businessFigures = strings.Fields("conversion conversions revenue sales signups throughput traffic turnover")
	fallingWords    = strings.Fields("collapsed crashed decreased down dropped dropping fell gone half plummeted plunged zero")
	emptyWords      = strings.Fields("blank empty")
	notLossWords    = strings.Fields("cache connection connections logs packets replica requests restore slot traffic vacuum who")
	listingWords    = strings.Fields("are find list show what which") // questions, not reports
	notDataWords    = strings.Fields("app application backup backups branch branches build channel commit deploy deployment env index indexes key " +
		"migration release request session user variable variables version")
)

// problems are in the order in which dbbot looks for them.
var problems = []problem{
	{path: command.StatusInfo.Path, needs: [][]string{businessFigures, fallingWords}, lacks: technicalWords},
	{path: command.BackupBeforeInfo.Path, needs: [][]string{lossWords, lossCauses}, lacks: notDataWords},
	{path: command.BackupBeforeInfo.Path, needs: [][]string{changeWords, mistakeWords}, lacks: notDataWords},
	{
		path: command.BackupBeforeInfo.Path, needs: [][]string{lossWords, storedData},
		lacks: slices.Concat(notDataWords, notLossWords),
	},
	{path: command.BackupBeforeInfo.Path, needs: [][]string{emptyWords, {"table", "tables"}}, lacks: listingWords},
	{path: command.StatusInfo.Path, needs: [][]string{impossibleWords, customerActions}, lacks: technicalWords},
	{path: command.StatusInfo.Path, needs: [][]string{customers, troubleWords}, lacks: technicalWords},
}

// undoFillerWords may surround "undo" in a line that names nothing to undo.
var undoFillerWords = strings.Fields("a action again can change changes command did do everything for have how i is it just last latest made me " +
	"mine my please previous recent statement that the thing things this to want we what you")

// asksToUndo reports whether somebody wants to undo something without saying what: "undo the last change".
func asksToUndo(texts []string) bool {
	isOther := func(text string) bool { return text != "undo" && !slices.Contains(undoFillerWords, text) }
	return slices.Contains(texts, "undo") && !slices.ContainsFunc(texts, isOther)
}

// findProblem returns the path of the question that explains a reported problem. It returns "" if the words report none.
func (c CommandSet) findProblem(texts []string) string {
	if len(texts) > maxCorrectedWords {
		return ""
	}
	for _, p := range problems {
		isMissing := func(list []string) bool {
			return !slices.ContainsFunc(texts, func(text string) bool { return c.isWordOrTypo(text, list) })
		}
		if !ops.ContainsAny(texts, p.lacks) && !slices.ContainsFunc(p.needs, isMissing) && c.indexOf(p.path) >= 0 {
			return p.path
		}
	}
	return ""
}

// isWordOrTypo reports whether a list has a word, or one that differs in a single letter.
func (c CommandSet) isWordOrTypo(text string, list []string) bool {
	const minLetters = 5 // shorter words are similar to too many others
	if slices.Contains(list, text) {
		return true
	}
	if len(text) < minLetters || len(text) > answer.MaxComparedRunes || c.phraseStems[stemWord(text)] {
		return false
	}
	if _, isDatabase := c.findDatabase(Word{Text: text}); isDatabase {
		return false
	}
	return slices.ContainsFunc(list, func(known string) bool {
		return len(known) >= minLetters && answer.EditDistance(text, known) == 1
	})
}
