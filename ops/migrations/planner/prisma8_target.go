package planner

import (
	"encoding/json"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// Prisma 8 migrates to the emitted contract, which is beside the schema and so outside the folder. Its path is in
// prisma.config.ts, which is code. dbbot therefore searches the project for it.

// ContractsDir is the directory in which Repository.ReadFolderOrLastKnown adds the emitted contracts to a folder of Prisma 8.
const ContractsDir = ".dbbot-contracts"

// Prisma8ConfigFile marks the root of a project.
const Prisma8ConfigFile = "prisma.config.ts"

// ProjectRootCandidates returns the folders above a migrations folder that may be the root of its project, the nearest
// first. If none has Prisma8ConfigFile, the first one counts.
func ProjectRootCandidates(dir string) []string {
	parent := path.Dir(dir)
	return slices.Compact([]string{parent, path.Dir(parent), path.Dir(path.Dir(parent))})
}

// MayBeEmittedContract judges a file by its path from the root of the project.
func MayBeEmittedContract(file string) bool {
	return path.Base(file) == "contract.json" && !slices.ContainsFunc(strings.Split(file, "/"), isWithoutEmittedContract)
}

func isWithoutEmittedContract(dirName string) bool {
	return dirName == "snapshots" || dirName == "migrations" || skippedFolder.MatchString(dirName)
}

// openLocalProject returns the files of the project to which a folder on this machine belongs.
func openLocalProject(dir string) fs.FS {
	dir, _ = filepath.Abs(dir) // fails only without a working directory, and the folder was just read
	roots := ProjectRootCandidates(filepath.ToSlash(dir))
	i := slices.IndexFunc(roots, func(root string) bool {
		_, err := os.Stat(path.Join(root, Prisma8ConfigFile))
		return err == nil
	})
	return os.DirFS(roots[max(i, 0)])
}

type emittedContract struct {
	ProfileHash string
	Storage     struct{ StorageHash string }
}

// readEmittedContracts skips what it cannot read. Without a contract, the migrations themselves decide.
func (f *folderReader) readEmittedContracts() (contracts []emittedContract) {
	project, _ := fs.Sub(f.files, ContractsDir) // the name is valid
	if f.isOnThisMachine {
		project = openLocalProject(f.configuredDir)
	}

	reader, remaining := folderReader{files: project, limits: f.limits}, maxSearchedEntries
	_ = fs.WalkDir(project, ".", func(file string, e fs.DirEntry, err error) error {
		remaining--
		switch {
		case err != nil || file == ".":
		case remaining < 0:
			return fs.SkipAll
		case e.IsDir() && (isWithoutEmittedContract(e.Name()) || strings.Count(file, "/") >= maxSearchDepth):
			return fs.SkipDir
		case e.Type().IsRegular() && MayBeEmittedContract(file):
			var contract emittedContract
			text, _ := reader.readBytes(file)
			if json.Unmarshal(text, &contract) == nil && contract.Storage.StorageHash != "" {
				contracts = append(contracts, contract)
			}
		}
		return nil
	})
	return contracts
}

// choosePrisma8Target chooses the emitted contract or, without one, the contract to which all migrations lead.
func (f *folderReader) choosePrisma8Target() {
	if len(f.set.Faults) > 0 && len(f.set.Migrations) == 0 {
		return
	}

	contracts := f.readEmittedContracts()
	var targets []string // a project may have the contracts of other databases, too
	for _, m := range f.set.Migrations {
		i := slices.IndexFunc(contracts, func(c emittedContract) bool { return c.Storage.StorageHash == m.prisma8.To })
		if i >= 0 {
			m.prisma8.profileHash = contracts[i].ProfileHash
			targets = append(targets, m.prisma8.To)
		}
	}

	switch targets = ops.SortedUnique(targets); {
	case len(targets) == 1:
		f.set.prisma8.target = targets[0]
	case len(targets) == 0 && len(contracts) > 0:
		f.addFault("No migration leads to the contract in contract.json. Write one with prisma migration plan.")
	default:
		f.set.prisma8.target = findCommonEnd(f.set.Migrations)
		if f.set.prisma8.target == "" {
			f.addFault("The migrations end in several branches. Commit contract.json, and join them with prisma migration plan.")
		}
	}
}

// findCommonEnd returns the newest contract that can be reached after every migration, or "" if there is none.
func findCommonEnd(migrations []Migration) string {
	for _, last := range slices.Backward(migrations) {
		leadsThere := map[string]bool{last.prisma8.To: true}
		for known := 0; known < len(leadsThere); {
			known = len(leadsThere)
			for _, m := range slices.Backward(migrations) {
				if leadsThere[m.prisma8.To] {
					leadsThere[m.prisma8.From] = true
				}
			}
		}

		if !slices.ContainsFunc(migrations, func(m Migration) bool { return !leadsThere[m.prisma8.To] }) {
			return last.prisma8.To
		}
	}
	return ""
}

// findShortestPath returns the migrations between two contracts. Of equally short paths it takes the one that Prisma takes,
// if the migrations are sorted by comparePrisma8Migrations.
func findShortestPath(migrations []Migration, from, to string) (_ []Migration, found bool) {
	paths := map[string][]Migration{from: nil}
	for queue := []string{from}; len(queue) > 0; queue = queue[1:] {
		for _, m := range migrations {
			if _, isKnown := paths[m.prisma8.To]; m.prisma8.From == queue[0] && !isKnown {
				paths[m.prisma8.To] = append(slices.Clone(paths[queue[0]]), m)
				queue = append(queue, m.prisma8.To)
			}
		}
	}

	shortest, found := paths[to]
	return shortest, found
}
