package edit

// WithPageRows makes tables with more than this number of rows count as large.
func (c CopyConnection) WithPageRows(rows int) CopyConnection {
	c.pageRows = rows
	return c
}

// WithMaxValueBytes replaces MaxValueBytes.
func (c CopyConnection) WithMaxValueBytes(bytes int64) CopyConnection {
	c.maxValueBytes = bytes
	return c
}
