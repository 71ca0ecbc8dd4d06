// Package project finds the database's address and the migrations of the application in whose folder dbbot runs. Both
// `dbbot init` and questions without a configuration use it. Read address.go first.
//
// Its tests are in cmd/dbbot.
package project

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// Address is a database's address that an application has in a variable.
type Address struct {
	URL    ops.Secret
	Source string // the variable and its file
	File   string // empty for the environment
}

// NewAddress returns the variable's error if it could not be read.
func NewAddress(v config.AddressVariable) (Address, error) {
	return Address{URL: v.URL, Source: v.Source(), File: v.File}, v.Err()
}

// Describe returns the database, its server and the source, without the login.
func (a Address) Describe() string {
	address, fault := connect.ParseAddress(a.URL)
	if fault != nil {
		return a.Source
	}

	database, host := ops.PrintableName(address.Database), ops.PrintableName(address.Host)
	return fmt.Sprintf("%s at %s:%d, %s", database, host, address.Port, a.Source)
}

// IsLocal reports whether the address leads to this machine.
func (a Address) IsLocal() bool {
	address, fault := connect.ParseAddress(a.URL)
	return fault == nil && postgres.IsLocalHost(address.Host)
}

// variableSearch has the variables with addresses by the place where they were found, the most likely place first.
type variableSearch struct {
	given      []config.AddressVariable // in the environment, and in the file of --env-file
	nearby     []config.AddressVariable // in the usual files at and above the current folder and the migrations
	nearbyDev  []config.AddressVariable // in the files for development of the same folders
	inPackages []config.AddressVariable // in the usual files of the other folders, such as apps/web
	inOthers   []config.AddressVariable // in files such as .env.development, which seldom have production's address
}

func searchVariables(env config.Environment, migrationsDir string) variableSearch {
	search := variableSearch{given: env.ListAddressVariables()}
	nearby, packages := listSearchedFolders(migrationsDir)

	for _, folder := range nearby {
		search.nearby = append(search.nearby, readFiles(env, folder, config.UsualEnvFiles)...)
		search.nearbyDev = append(search.nearbyDev, readFiles(env, folder, developmentEnvFiles)...)
	}
	for _, folder := range packages {
		search.inPackages = append(search.inPackages, readFiles(env, folder, config.UsualEnvFiles)...)
	}
	for _, folder := range slices.Concat(nearby, packages) {
		search.inOthers = append(search.inOthers, readFiles(env, folder, listOtherEnvFiles(folder))...)
	}
	return search
}

// FindAddresses returns the address that most likely belongs to production. It returns several if only the packages of
// a monorepo have addresses, and these differ. migrationsDir is absolute, or begins at the root of the checkout.
func FindAddresses(env config.Environment, migrationsDir string) ([]Address, error) {
	search := searchVariables(env, migrationsDir)
	for _, variables := range [][]config.AddressVariable{search.given, search.nearby} {
		if best := config.ChooseAddressVariable(removeAmbiguous(variables)); best.Name != "" {
			return toAddresses([]config.AddressVariable{best})
		}
	}

	inFolders := map[string][]config.AddressVariable{}
	for _, v := range removeAmbiguous(search.inPackages) {
		inFolders[filepath.Dir(v.File)] = append(inFolders[filepath.Dir(v.File)], v)
	}
	bestOfFolders := ops.Map(search.inPackages, func(v config.AddressVariable) config.AddressVariable {
		return config.ChooseAddressVariable(inFolders[filepath.Dir(v.File)])
	})
	return toAddresses(keepOnePerDatabase(bestOfFolders))
}

// ListAllAddresses returns one address for each database of the application. If the environment has one, or somebody
// has named a file, the application's files do not count. If there is only an unusable value, the result has that.
func ListAllAddresses(env config.Environment, migrationsDir string) ([]Address, error) {
	places := [][]config.AddressVariable{env.ListAddressVariables()}
	if len(keepOnePerDatabase(places[0])) == 0 && env.EnvFilePath() == "" {
		places = searchVariables(env, migrationsDir).listPlaces()
	}

	for _, variables := range places {
		if usable := keepOnePerDatabase(variables); len(usable) > 0 {
			return toAddresses(usable)
		}
	}

	unusable := slices.Concat(places...)
	return toAddresses(unusable[:min(len(unusable), 1)])
}

// listPlaces returns the variables in groups, the most likely one first. A developer's own file comes before those of
// other folders, which may be for containers, such as deploy/docker/.env.
func (vs variableSearch) listPlaces() [][]config.AddressVariable {
	hasAddress := func(variables []config.AddressVariable) bool { return len(keepOnePerDatabase(variables)) > 0 }
	if !hasAddress(vs.nearby) && hasAddress(vs.nearbyDev) && hasAddress(vs.inPackages) {
		return [][]config.AddressVariable{vs.nearbyDev}
	}
	return [][]config.AddressVariable{slices.Concat(vs.nearby, vs.inPackages), vs.inOthers}
}

func toAddresses(variables []config.AddressVariable) (addresses []Address, _ error) {
	for _, v := range variables {
		address, err := NewAddress(v)
		if err != nil {
			return nil, err
		}
		addresses = append(addresses, address)
	}
	return addresses, nil
}

// removeAmbiguous removes variables with unusual names if their file has several databases.
func removeAmbiguous(variables []config.AddressVariable) []config.AddressVariable {
	return ops.Filter(variables, func(v config.AddressVariable) bool {
		isInSameFile := func(other config.AddressVariable) bool { return other.File == v.File }
		return v.HasUsualName() || len(keepOnePerDatabase(ops.Filter(variables, isInSameFile))) == 1
	})
}

// keepOnePerDatabase returns the first variable of each database, and leaves out those without an address.
func keepOnePerDatabase(variables []config.AddressVariable) (kept []config.AddressVariable) {
	usable := ops.Filter(variables, func(v config.AddressVariable) bool { return v.Address != nil })
	for i, v := range usable {
		isRepeated := func(earlier config.AddressVariable) bool { return isSameDatabase(earlier, v) }
		if !slices.ContainsFunc(usable[:i], isRepeated) {
			kept = append(kept, v)
		}
	}
	return kept
}

func isSameDatabase(a, b config.AddressVariable) bool {
	isLocalA, isLocalB := ops.IsLoopback(a.Address.Host), ops.IsLoopback(b.Address.Host)
	switch {
	case a.Address.Database != b.Address.Database, isLocalA != isLocalB:
		return false
	case a.File == b.File && a.IsDirect() != b.IsDirect(): // the other one leads through a pooler
		return true
	case isLocalA:
		return a.Address.Port == b.Address.Port
	}
	return config.ServerKey(a.Address) == config.ServerKey(b.Address)
}

func readFiles(env config.Environment, folder string, names []string) (variables []config.AddressVariable) {
	for _, name := range names {
		path := filepath.Join(folder, name)
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() { // reading a pipe could wait forever
			variables = append(variables, config.ListAddressVariablesInFile(path, env)...)
		}
	}
	return variables
}

// developmentEnvFiles have the variables with which an application runs on a developer's machine.
var developmentEnvFiles = []string{".env.development.local", ".env.development", ".env.dev", ".envrc", ".dev.vars"}

var (
	// envFilePattern matches the files of dotenv and similar libraries, of direnv, and of Cloudflare's Wrangler.
	envFilePattern = lazyregexp.New(`^\.env\.|\.env$|^\.envrc$|^\.dev\.vars$`)
	// unusedFilePattern matches examples, old copies and files for tests.
	unusedFilePattern = lazyregexp.New(
		`(?i)example|sample|templ|test|e2e|\.(?:tpl|dist|ci|bak|backup|old|orig|swp)\b|~$`)
)

// listOtherEnvFiles returns the names of the files of variables that are not among the usual ones.
func listOtherEnvFiles(folder string) (names []string) {
	entries, _ := os.ReadDir(folder) // a folder that cannot be read has no files
	for _, entry := range entries {
		name := entry.Name()
		isUsed := envFilePattern.MatchString(name) && !unusedFilePattern.MatchString(name)
		if isUsed && !slices.Contains(config.UsualEnvFiles, name) {
			names = append(names, name)
		}
	}
	return names
}
