package config

import (
	"strings"

	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// HasLeads reports whether a variable names the leads. With it, the variables of a host apply to the configuration.
func (e Environment) HasLeads() bool {
	leads, _, fault := e.Get(hostvar.Leads)
	return leads != "" || fault != nil
}

// VariablesRecordFile exists once the variables of a host have been applied.
const VariablesRecordFile = CredentialsDir + "/variables.json"

// VariableProblem is a variable of a host that does not hold.
type VariableProblem struct {
	Summary, Fix string
	Reason       string // only for the log, because it may name a private database
}

// VariableChangesFile has a line for each applied variable, until the audit log has it.
func (c Config) VariableChangesFile() string { return c.ResolvePath("variables-changed") }

func (c Config) ReadVariableChanges() []string {
	return strings.FieldsFunc(ReadTextFile(c.VariableChangesFile(), maxFileBytes), func(r rune) bool { return r == '\n' })
}
