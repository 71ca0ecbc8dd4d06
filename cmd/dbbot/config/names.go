package config

// IsTypeableName reports whether a database, an environment or an application can have this name.
func IsTypeableName(name string) bool { return typeableNamePattern.MatchString(name) }
