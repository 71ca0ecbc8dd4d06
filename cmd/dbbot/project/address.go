// Package project finds the database's address and the migrations of the application in whose folder dbbot runs. Both
// `dbbot init` and questions without a configuration use it. Read address.go first.
package project

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// Address is a database's address that an application has in a variable.
type Address struct {
	URL    ops.Secret
	Source string // the variable and its file
}

// Describe returns the database, its server and the source, without the login.
func (a Address) Describe() string {
	address, fault := connect.ParseAddress(a.URL)
	if fault != nil {
		return a.Source
	}
	return address.Database + " at " + address.Host + ", " + a.Source
}

// FindAddresses looks in the environment, and then in the application's files of variables. It returns several
// addresses if the packages of a monorepo have several databases.
func FindAddresses(env config.Environment, migrationsDir string) ([]Address, error) {
	checkout := foldersUpToCheckoutRoot(".")
	root := checkout[len(checkout)-1]
	if !filepath.IsAbs(migrationsDir) { // it is in the repository
		migrationsDir = filepath.Join(root, migrationsDir)
	}
	packageDir := filepath.Dir(migrationsDir)
	folders := slices.Concat(checkout, []string{packageDir}, foldersUpToCheckoutRoot(filepath.Dir(packageDir)))

	dsn, source, err := config.FindDatabaseAddress(env, folders...)
	switch {
	case err != nil:
		return nil, err
	case dsn != "":
		return []Address{{URL: dsn, Source: source}}, nil
	case isCheckoutRoot(root):
		return listAddressesOfPackages(env, root), nil
	}
	return nil, nil
}

// listAddressesOfPackages looks in the packages of a monorepo, such as apps/web.
func listAddressesOfPackages(env config.Environment, root string) (addresses []Address) {
	known := map[string]bool{}
	for _, pattern := range []string{"*/.env*", "*/*/.env*"} {
		files, _ := fs.Glob(os.DirFS(root), pattern) // the patterns are valid
		for _, file := range files {
			dsn, source, err := config.FindDatabaseAddress(env, filepath.Join(root, filepath.Dir(file)))
			address, fault := connect.ParseAddress(dsn)
			if err != nil || fault != nil || strings.Contains(file, "node_modules") {
				continue
			}
			database := config.ServerKey(address) + "/" + address.Database
			if known[database] {
				continue
			}
			known[database] = true
			addresses = append(addresses, Address{URL: dsn, Source: source})
		}
	}
	return addresses
}
