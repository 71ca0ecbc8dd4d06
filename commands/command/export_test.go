package command

// The tests in package command_test use these private names.

const MaxHeadlines = maxHeadlines
