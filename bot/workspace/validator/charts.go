package validator

import "maps"

// validateChartPoints requires that each series has a unique name and exactly one point for each category.
func validateChartPoints(b *blockKitValidator, pointer string, chart map[string]any) {
	axis, _ := chart["axis_config"].(map[string]any)
	categories := stringSet(axis["categories"], "")
	series, _ := chart["series"].([]any)
	names := map[string]bool{}
	for i, item := range series {
		s, _ := item.(map[string]any)
		seriesPointer := itemPointer(pointer+"/series", i)
		if name, ok := s["name"].(string); ok {
			if names[name] {
				b.addFault(seriesPointer+"/name", "must be unique among the series")
			}
			names[name] = true
		}
		points := stringSet(s["data"], "label")
		if !maps.Equal(points, categories) {
			b.addFault(seriesPointer+"/data", "must have exactly one point for every category")
		}
	}
}

// stringSet returns the strings in an array. If field is not empty, it returns the values of this field in the array's
// objects.
func stringSet(value any, field string) map[string]bool {
	items, _ := value.([]any)
	set := map[string]bool{}
	for _, item := range items {
		if o, ok := item.(map[string]any); ok && field != "" {
			item = o[field]
		}
		if s, ok := item.(string); ok {
			set[s] = true
		}
	}
	return set
}
