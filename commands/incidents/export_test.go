package incidents

// The tests in package incidents_test use these private names.

type TimelineData = timelineData
