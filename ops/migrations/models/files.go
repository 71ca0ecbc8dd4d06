package models

import (
	"cmp"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// maxSchemaBytes is for all files of a schema together.
const maxSchemaBytes = 2 << 20

var ErrNoSchema = &ops.Error{
	Message: "dbbot finds no schema.prisma for PostgreSQL.",
	Hint:    "Keep it beside the folder of migrations, or name it in prisma.config.ts.",
}

// configFiles can name the schema. The first one counts.
var configFiles = []string{"prisma.config.ts", "prisma.config.mts", "prisma.config.js", "prisma.config.mjs", "package.json"}

// IsSchemaFile judges a file by its path.
func IsSchemaFile(file string) bool {
	return path.Ext(file) == ".prisma" && !strings.Contains(file, "node_modules/")
}

// ListConfigFiles returns the files that may name the schema of a folder of migrations, the nearest first.
func ListConfigFiles(dir string) (files []string) {
	for ; dir != path.Dir(dir); dir = path.Dir(dir) {
		for _, name := range configFiles {
			files = append(files, path.Join(path.Dir(dir), name))
		}
	}
	return files
}

// Read returns the columns of the schema that belongs to a folder of migrations in a repository.
func Read(repository fs.FS, dir string) ([]Column, error) {
	files := findSchemaFiles(repository, path.Clean(dir))
	blocksOf, size := map[string][]block{}, 0
	for _, file := range files {
		content, err := fs.ReadFile(repository, file)
		size += len(content)
		if size > maxSchemaBytes {
			return nil, &ops.Error{Message: "The schema has more than " + ops.FormatCount(maxSchemaBytes>>20, "megabyte") + "."}
		}
		if err == nil {
			blocksOf[file], err = parseBlocks(file, content)
		}
		if err != nil {
			return nil, err
		}
	}

	blocks, err := selectOwnBlocks(files, blocksOf)
	if err != nil {
		return nil, err
	}
	return listColumns(blocks)
}

var (
	// schemaSetting matches a path, or a call that joins its parts. It ignores lines that are comments.
	schemaSetting = lazyregexp.New(`(?m)^(?:(?:[^/\n]|/[^/\n])*?[\s{,])??["']?schema["']?\s*:\s*([\w.]+\([^)]*\)|[^,}\n]+)`)
	quotedText    = lazyregexp.New("[\"'`]([^\"'`]*)[\"'`]")
)

// findSchemaFiles prefers the files beside the migrations to a setting that leads elsewhere, because a project can have
// several databases.
func findSchemaFiles(repository fs.FS, dir string) []string {
	beside := listSchemaFiles(repository, path.Dir(dir))
	for _, config := range ListConfigFiles(dir) {
		content, _ := fs.ReadFile(repository, config) // most of them do not exist
		setting := schemaSetting.FindStringSubmatch(ops.DecodeText(content))
		if setting == nil || !quotedText.MatchString(setting[1]) {
			continue
		}

		place := path.Dir(config)
		for _, part := range quotedText.FindAllStringSubmatch(setting[1], -1) {
			place = path.Join(place, part[1])
		}
		named := listSchemaFiles(repository, place)
		if len(named) > 0 && (len(beside) == 0 || isInFolder(place, path.Dir(dir))) {
			return named
		}
	}
	return ops.Filter(beside, func(file string) bool { return dir == "." || !isInFolder(file, dir) })
}

func listSchemaFiles(repository fs.FS, fileOrFolder string) (files []string) {
	_ = fs.WalkDir(repository, fileOrFolder, func(file string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && IsSchemaFile(file) {
			files = append(files, file)
		}
		return nil
	})
	return files
}

func isInFolder(file, dir string) bool { return dir == "." || strings.HasPrefix(file+"/", dir+"/") }

// selectOwnBlocks omits the schemas of other databases and generated copies. Each of them has its own data source.
func selectOwnBlocks(files []string, blocksOf map[string][]block) (blocks []block, _ error) {
	roots := ops.Filter(files, func(file string) bool { return slices.ContainsFunc(blocksOf[file], block.isDataSource) })
	candidates := ops.Filter(roots, func(file string) bool { return slices.ContainsFunc(blocksOf[file], block.isPostgreSQL) })
	slices.SortFunc(candidates, compareRoots)
	switch {
	case len(candidates) == 0:
		return nil, ErrNoSchema
	case len(candidates) > 1 && compareRoots(candidates[0], candidates[1]) == 0:
		return nil, &ops.Error{Message: "Several schemas may belong to the migrations.", Hint: "Name one in prisma.config.ts."}
	}

	own := candidates[0]
	for _, file := range files {
		belongsTo := func(root string) bool {
			return file == root || isInFolder(file, path.Dir(root)) && !isInFolder(own, path.Dir(root))
		}
		if file == own || !slices.ContainsFunc(roots, belongsTo) {
			blocks = append(blocks, blocksOf[file]...)
		}
	}
	return blocks, nil
}

// compareRoots prefers the higher folder, and then Prisma's default name.
func compareRoots(a, b string) int {
	nameRank := map[string]int{"schema.prisma": -1}
	return cmp.Or(strings.Count(a, "/")-strings.Count(b, "/"), nameRank[path.Base(a)]-nameRank[path.Base(b)])
}

func (b block) isDataSource() bool { return b.kind == "datasource" }

func (b block) isPostgreSQL() bool {
	return b.isDataSource() && slices.ContainsFunc(b.fields, func(f tokens) bool { return f.has(`"postgresql"`) || f.has(`"postgres"`) })
}
