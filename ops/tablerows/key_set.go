package tablerows

// keySet has keys in the order in which they were added.
type keySet struct {
	ordered []string
	has     map[string]bool
}

// add returns the keys that are new.
func (k *keySet) add(keys ...string) (added []string) {
	if k.has == nil {
		k.has = map[string]bool{}
	}
	for _, key := range keys {
		if !k.has[key] {
			k.has[key], added = true, append(added, key)
		}
	}
	k.ordered = append(k.ordered, added...)
	return added
}
