package ops

// Variables has values from the configuration's environment, by name. Adapters get their secrets in this form, because
// the environment of the process lacks those that are in files.
type Variables map[string]Secret

// Get returns the value of the first name that has one, or "".
func (v Variables) Get(names ...string) string {
	for _, name := range names {
		if v[name] != "" {
			return v[name].Reveal()
		}
	}
	return ""
}
