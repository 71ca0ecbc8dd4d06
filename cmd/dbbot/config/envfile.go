package config

import (
	"maps"
	"path/filepath"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// UsualEnvFiles have an application's variables, in the order in which frameworks read them in production.
var UsualEnvFiles = []string{".env.production.local", ".env.local", ".env.production", ".env"}

// assignmentPattern matches NAME=value in the same way as dotenv, the library of Next.js, Prisma and most others. A value in
// quotation marks may have several lines.
var assignmentPattern = lazyregexp.New(`(?m)^[ \t]*(?:export[ \t]+)?` + assignedName + `(?:[ \t]*=[ \t]*|:[ \t]+)` + assignedValue)

const (
	assignedName  = `([A-Za-z_][A-Za-z0-9_.-]*)`
	assignedValue = `('[^']*'|"(?:\\[\s\S]|[^"\\])*"|` + "`[^`]*`" + `|[^\r\n]*)`
)

// commentPattern matches a comment after a value without quotation marks. Without a space before it, a # is part of the
// value, for example of a password.
var commentPattern = lazyregexp.New(`(?:^|[ \t])#.*$`)

// WithEnvFile adds the variables of a file such as .env. As with dotenv, variables of the environment take precedence.
func (e Environment) WithEnvFile(path string) (Environment, error) {
	content, err := readFileUpTo(path, maxSecretFileBytes)
	if err != nil {
		return nil, &ops.Error{
			Message: "The file " + path + " cannot be read: " + fileErrorReason(err) + ".", Hint: "Check the path after --env-file.", Cause: ErrUnreadable,
		}
	}
	if len(content) > maxSecretFileBytes {
		return nil, &ops.Error{
			Message: "The file " + path + " is larger than 64 KiB.",
			Hint:    "Choose a file with variables, such as .env.", Cause: ErrUnreadable,
		}
	}
	values := parseVariables(ops.DecodeText(content), e)
	if len(values) == 0 {
		return nil, &ops.Error{
			Message: "The file " + path + " contains no variables.",
			Hint:    "Write one variable on each line: NAME=value", Cause: ErrUnreadable,
		}
	}
	maps.DeleteFunc(values, func(name, _ string) bool { // NAME_FILE in the environment also takes precedence over NAME in the file
		variable := strings.TrimSuffix(name, fileSuffix)
		_, set := e(variable)
		_, inFile := e(variable + fileSuffix)
		return set || inFile
	})
	withFile := e.withFallback(values)
	return func(name string) (string, bool) {
		if name == envFilePathKey {
			return path, true
		}
		if variable, onlyInFile := strings.CutPrefix(name, applicationPrefix); onlyInFile {
			value, set := values[variable]
			return value, set
		}
		return withFile(name)
	}, nil
}

// ReadTextFile reads the beginning of an application's file, and decodes it.
// A missing or unreadable file is empty.
func ReadTextFile(path string, maxBytes int64) string {
	content, _ := readFileUpTo(path, maxBytes)
	return ops.DecodeText(content)
}

// applicationPrefix before a name asks for a variable only in the file of WithEnvFile. No real name contains a space.
const applicationPrefix = "application "

// envFilePathKey asks for the path of the file of WithEnvFile.
const envFilePathKey = "path of the application's file"

// EnvFilePath returns the file of WithEnvFile, or "".
func (e Environment) EnvFilePath() string {
	path, _ := e(envFilePathKey)
	return path
}

// isFromEnvFile reports whether a variable comes from the file of WithEnvFile. That file is an application's: dbbot may take
// the databases from it, but not its own settings, unless the variable is meant for dbbot.
func (e Environment) isFromEnvFile(name string) bool {
	_, isInFile := e(applicationPrefix + name)
	return isInFile
}

func (e Environment) withFallback(values map[string]string) Environment {
	return func(name string) (string, bool) {
		if value, set := e(name); set {
			return value, true
		}
		value, set := values[name]
		return value, set
	}
}

// parseVariables parses the text of a file such as .env. It replaces ${OTHER} with the value from the text or the
// environment, except in single quotation marks.
func parseVariables(text string, env Environment) map[string]string {
	written, quote := map[string]string{}, map[string]string{}
	for _, match := range assignmentPattern.FindAllStringSubmatch(text, -1) {
		name, value := match[1], match[2]
		hasQuotes := len(value) > 1 && strings.Contains("'\"`", value[:1]) && value[len(value)-1] == value[0]
		if hasQuotes {
			written[name], quote[name] = value[1:len(value)-1], value[:1]
		} else {
			written[name], quote[name] = strings.TrimSpace(commentPattern.ReplaceAllString(value, "")), ""
		}
	}
	values := maps.Clone(written)
	for name, value := range written {
		if quote[name] == `"` {
			value = strings.NewReplacer(`\n`, "\n", `\r`, "\r", `\"`, `"`).Replace(value)
		}
		if quote[name] != "'" {
			if resolved, fault := resolveReferences(value, env.withFallback(written)); fault == nil {
				value = resolved
			}
			value = strings.ReplaceAll(value, `\$`, "$")
		}
		values[name] = value
	}
	return values
}

// envFileHint returns a hint if a missing variable is in a file of the application, in the current folder.
func envFileHint(name string) string {
	for _, file := range UsualEnvFiles {
		text := ReadTextFile(file, maxSecretFileBytes)
		if _, isInFile := parseVariables(text, emptyEnvironment)[name]; isInFile {
			return " " + name + " is in " + file + ". To use that file, add --env-file=" + file + "."
		}
	}
	return ""
}

func emptyEnvironment(string) (string, bool) { return "", false }

// FindVariable looks in the environment, and then in the files of variables in these folders.
func FindVariable(env Environment, name string, folders ...string) ops.Secret {
	value, _, _ := env.Get(name)
	for _, folder := range folders {
		for _, file := range UsualEnvFiles {
			if value == "" {
				value = parseVariables(ReadTextFile(filepath.Join(folder, file), maxSecretFileBytes), env)[name]
			}
		}
	}
	return ops.Secret(value)
}
