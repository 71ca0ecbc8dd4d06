package config

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/redis"
)

// UsesFile reports whether Load reads a configuration file, or refuses one with a wrong name.
func UsesFile(path string, env Environment) bool {
	return path != "" || isFile(DefaultFile) || usesSystemFile(env) || slices.ContainsFunc(misnamedFiles, isFile)
}

// FindGivenAddress returns DATABASE_URL from the places in which Load looks. It returns false if the variable is not
// set, or if the file of WithEnvFile has something else than an address in it.
func FindGivenAddress(env Environment) (given AddressVariable, ok bool) {
	variables := env.withCredentials(CredentialsDir).ListAddressVariables()
	return ops.Find(variables, func(v AddressVariable) bool {
		return v.Name == DatabaseVariable && (v.File == "" || hasAddress(v))
	})
}

// ForTrial returns the environment for questions about one database, without a configuration file. It has only the
// variables that such questions use, so that the application's other variables cannot stop them. An unusable
// REDIS_URL stays only for a question about Redis.
func (e Environment) ForTrial(database ops.Secret, isAboutRedis bool) Environment {
	used := []string{"CREDENTIALS_DIRECTORY"}
	for _, cloud := range Clouds {
		used = append(used, cloud.ListVariables()...)
	}
	if isAboutRedis || e.hasUsableRedisURL() {
		used = append(used, redisVariable)
	}

	return func(name string) (string, bool) {
		variable := strings.TrimSuffix(strings.TrimPrefix(name, applicationPrefix), fileSuffix)
		switch {
		case name == DatabaseVariable:
			return database.Reveal(), true
		case strings.HasPrefix(variable, "DBBOT_"), slices.Contains(used, variable):
			return e(name)
		}
		return "", false
	}
}

const redisVariable = "REDIS_URL"

func (e Environment) hasUsableRedisURL() bool {
	value, _, fault := e.Get(redisVariable)
	_, err := redis.ParseAddress(ops.Secret(value))
	return fault == nil && err == nil
}
