package databases_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres/diagnose"
)

// fakeDiagnoser has a diagnosis for each database. It records the addresses that people typed.
type fakeDiagnoser map[string]diagnose.Diagnosis

func (f fakeDiagnoser) Diagnose(_ context.Context, database string) diagnose.Diagnosis {
	return f[database]
}

func (f fakeDiagnoser) DiagnoseAddressNetwork(_ context.Context, _ ops.PersonID, typed diagnose.TypedAddress, _ bool) diagnose.Diagnosis {
	return diagnose.Diagnosis{
		Target: ops.Target{Database: typed.Host}, At: Noon, Took: time.Millisecond,
		Steps: []diagnose.Step{{Finding: ops.Finding{Topic: ops.Topic{Title: "Address"}, Severity: ops.OK, Summary: typed.Host + " " + typed.SSLMode}}},
	}
}

func (f fakeDiagnoser) tools(pages databases.StatusPageReader) Tools {
	tools := Tools{Targets: ShopTargets}
	tools.Diagnose = f.Diagnose
	tools.DiagnoseAddress = f.DiagnoseAddressNetwork
	tools.StatusPages = pages
	return tools
}

func newDiagnosis(target ops.Target, cause *ops.Error, results ...ops.Severity) diagnose.Diagnosis {
	d := diagnose.Diagnosis{Target: target, At: Noon, Took: 12 * time.Millisecond, Cause: cause}
	for i, result := range results {
		check := ops.Finding{Topic: ops.Topic{Title: []string{"Address", "DNS", "TCP", "TLS"}[i]}, Severity: result, Summary: "seen"}
		if result == ops.Warning {
			check.Why, check.Fix = "The URL does not ask to verify it.", ops.Words("Write sslmode=verify-full.")
		}
		d.Steps = append(d.Steps, diagnose.Step{Finding: check, Took: time.Duration(i) * time.Millisecond})
	}
	return d
}

func TestDiagnoseAnswersMatchGoldenFiles(t *testing.T) {
	shut := &ops.Error{Message: "orders is unreachable: nothing listens at the address in its URL.", Hint: "Start PostgreSQL, or correct host and port."}
	tools := fakeDiagnoser{
		"orders": newDiagnosis(Orders, shut, ops.OK, ops.OK, ops.Critical), "reporting": newDiagnosis(Reporting, nil, ops.OK, ops.OK, ops.OK, ops.Warning),
	}.tools(nil)
	all := AllCommands(tools)
	ExpectGolden(t, "diagnose_orders.golden", AskAsText(t, all, "diagnose orders"))
	ExpectGolden(t, "diagnose_reporting.golden", AskAsText(t, all, "diagnose reporting"))
	ExpectGolden(t, "diagnose.golden", AskAsText(t, all, "diagnose"))
}

func TestDiagnoseOfTypedAddressNeedsPermissionAndHidesPassword(t *testing.T) {
	list := append(databases.Commands(fakeDiagnoser{}.tools(nil)), EchoCommand("status", DatabasesArg))
	all := parse.NewCommandSet(ShopTargets, nil, list)
	may := func(allowed bool) command.Asker {
		return command.Asker{CheckPermission: func(risk ops.Risk, _ ops.Target) (bool, string) { return allowed && risk == ops.RiskOperate, "" }}
	}
	ask := func(line string, asker command.Asker) string {
		call, err := all.ParseLine(line)
		if err == nil {
			var view answer.View
			if view, err = call.Answer(t.Context(), asker, call.Targets); err == nil {
				return view.FormatText()
			}
		}
		output := ops.ExplainError(err, "")
		return output.Message + " " + output.Hint
	}
	for line, want := range map[string]string{
		"diagnose host=db.example.com port=5432 sslmode=require":                      "db.example.com require",
		"diagnose db.example.com:5432":                                                "Connection to db.example.com",
		"diagnose <http://db.example.com:5432|db.example.com:5432>":                   "Connection to db.example.com",
		"diagnose host=<http://db.example.com|db.example.com>":                        "Connection to db.example.com",
		"diagnose postgres://app:<mailto:***@db.example.com|***@db.example.com>/shop": "Connection to db.example.com",
		"diagnose postgres://app:***@db.example.com:5432/shop":                        "dbbot sent no user name and no password.",
		"diagnose postgres://app:hunter2@db.example.com/shop":                         "Change it: ALTER ROLE",
		"diagnose postgres://app:hunter2 hunter2@db.example.com/shop":                 "Change it: ALTER ROLE",
		"diagnose host=db.example.com password=hunter2":                               "Change it: ALTER ROLE",
		"diagnos postgres://app:hunter2@db.example.com/shop":                          "Change it: ALTER ROLE",
		"status postgres://app:hunter2@db.example.com/shop":                           "There is no database called",
		"frobnicate password=hunter2":                                                 "is not sure what",
		"diagnose ordrs":                                                              "Did you mean orders?",
	} {
		output := ask(line, may(true))
		if !strings.Contains(output, want) || strings.Contains(output, "hunter2") {
			t.Errorf("%s: got %s, want %q and no password", line, output, want)
		}
		needsWarning := strings.Contains(want, "There is no ") || strings.Contains(want, "is not sure what") // the other refusals are about the password
		if strings.Contains(output, "contains a password or key") != needsWarning {
			t.Errorf("%s: has a warning = %t, want the opposite: %s", line, !needsWarning, output)
		}
	}
	terminal := may(false)
	terminal.AtTerminal = true // a person who runs dbbot
	if output := ask("diagnose host=db.example.com", terminal); !strings.Contains(output, "Connection to db.example.com") {
		t.Errorf("at a terminal: got %s, want a diagnosis", output)
	}
	if output := ask("diagnose host=db.example.com", may(false)); !strings.Contains(output, "Only people who may operate a database") {
		t.Errorf("without permission: got %s, want a refusal", output)
	}
}

// Missing rights have a line each, even if nothing else is wrong.
func TestDiagnoseListsEachMissingGrant(t *testing.T) {
	for _, severity := range []ops.Severity{ops.OK, ops.Warning} {
		d := newDiagnosis(Orders, nil, severity)
		d.Steps[0].Why, d.Steps[0].Fix = "Some stays hidden.", ops.SQL("GRANT a TO b;", "GRANT c TO b;")
		if text := databases.ConnectionView(databases.DiagnosisReport(d)).FormatText(); !strings.Contains(text, "  GRANT a TO b;\n  GRANT c TO b;\n") {
			t.Errorf("%s: got %s\nwant a line for each GRANT", severity, text)
		}
	}
}
