package answer

func ValueIf[T any](condition bool, value T) (zero T) {
	if condition {
		return value
	}
	return zero
}
