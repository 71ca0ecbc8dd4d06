package config

import (
	"maps"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// DatabaseVariable has the address of the only database if there is no configuration file.
const DatabaseVariable = "DATABASE_URL"

var (
	// directVariables have an address of the application's database that does not lead through a pooler.
	directVariables = []string{"DIRECT_URL", "DIRECT_DATABASE_URL", "DATABASE_URL_UNPOOLED", "POSTGRES_URL_NON_POOLING"}
	// addressVariables are the usual variables with a database's address, the best first.
	addressVariables = slices.Concat(directVariables, []string{DatabaseVariable, "POSTGRES_URL", "POSTGRES_PRISMA_URL"})
	// otherPurposePattern matches variables for tests, Prisma's shadow database, connections without encryption and
	// dbbot.
	otherPurposePattern = lazyregexp.New(`(?i)SHADOW|TEST|NO_SSL|^DBBOT_`)
)

// AddressVariable is a variable that is meant to have the address of the application's database.
type AddressVariable struct {
	Name    string
	File    string // empty for the environment
	URL     ops.Secret
	Address *connect.Address // nil if URL is no address of a PostgreSQL database

	fault *Fault // why the variable cannot be read
}

// Err returns nil if the variable could be read.
func (a AddressVariable) Err() error {
	if a.fault == nil {
		return nil
	}
	return &ops.Error{Message: a.Source() + " " + a.fault.Problem + ".", Hint: a.fault.Fix, Cause: ErrUnreadable}
}

// Source returns the variable and its file.
func (a AddressVariable) Source() string {
	if a.File == "" {
		return a.Name
	}
	return a.Name + " of " + ops.PrintableName(a.File)
}

// HasUsualName is false for a variable that only counts because its file has no usual one.
func (a AddressVariable) HasUsualName() bool { return slices.Contains(addressVariables, a.Name) }

// IsDirect reports whether the name says that the variable has the same database as others, but without the pooler.
func (a AddressVariable) IsDirect() bool { return slices.Contains(directVariables, a.Name) }

// ListAddressVariables returns the usual variables that are set, the best first. If none of them has an address, it
// adds the other addresses in the file of WithEnvFile.
func (e Environment) ListAddressVariables() []AddressVariable {
	path := e.EnvFilePath()
	variables := readAddressVariables(e, addressVariables)
	for i, v := range variables {
		if e.isFromEnvFile(v.Name) {
			variables[i].File = path
		}
	}

	if path == "" || slices.ContainsFunc(variables, hasAddress) {
		return variables
	}
	hasOtherName := func(v AddressVariable) bool { return !v.HasUsualName() }
	return append(variables, ops.Filter(ListAddressVariablesInFile(path, e), hasOtherName)...)
}

// ListAddressVariablesInFile returns the usual variables of a file such as .env, the best first. If none of them has an
// address, it adds all other addresses. env only resolves references.
func ListAddressVariablesInFile(path string, env Environment) []AddressVariable {
	values := parseVariables(ReadTextFile(path, maxSecretFileBytes), env)
	inFile := Environment(emptyEnvironment).withFallback(values)
	variables := readAddressVariables(inFile, addressVariables)

	if !slices.ContainsFunc(variables, hasAddress) {
		otherNames := slices.DeleteFunc(slices.Sorted(maps.Keys(values)), otherPurposePattern.MatchString)
		variables = append(variables, ops.Filter(readAddressVariables(inFile, otherNames), hasAddress)...)
	}

	for i := range variables {
		variables[i].File = path
	}
	return variables
}

func hasAddress(v AddressVariable) bool { return v.Address != nil }

// readAddressVariables leaves out variables that have something else than an address, except for DATABASE_URL.
func readAddressVariables(env Environment, names []string) (variables []AddressVariable) {
	for _, name := range names {
		value, _, fault := env.Get(name)
		v := AddressVariable{Name: name, URL: ops.Secret(value), fault: fault}

		address, addressFault := connect.ParseAddress(v.URL)
		if addressFault == nil && address.Database != "" {
			v.Address = address
		}

		if fault != nil || v.Address != nil || value != "" && name == DatabaseVariable {
			variables = append(variables, v)
		}
	}
	return variables
}

// ChooseAddressVariable prefers addresses of other machines to those of this one, and those to unusable values. Among
// equal ones, it returns the first. The result is empty if there are no variables.
func ChooseAddressVariable(variables []AddressVariable) (none AddressVariable) {
	isRemote := func(v AddressVariable) bool { return hasAddress(v) && !ops.IsLoopback(v.Address.Host) }
	preferred := slices.Concat(ops.Filter(variables, isRemote), ops.Filter(variables, hasAddress), variables)
	if len(preferred) == 0 {
		return none
	}
	return preferred[0]
}

// FindDatabaseAddress returns the best address among the usual variables, and the name of its variable.
func FindDatabaseAddress(env Environment) (dsn ops.Secret, variable string, err error) {
	best := ChooseAddressVariable(readAddressVariables(env, addressVariables))
	return best.URL, best.Name, best.Err()
}
