package sizing

// ConsoleReadingBytes limits the memory for those pages of the web console that load the state of the whole cluster. All of the
// console's users share it. A page that needs more than the limit is not refused: it runs while no other such page does.
func (h Host) ConsoleReadingBytes() int64 { return h.HeapBytes / 4 }

var consoleBudgets = []Budget{{
	Name: "console_readings", What: "memory for the console's readings of the whole cluster", Follows: "1/4 of the heap",
	Unit: Bytes, Value: Host.ConsoleReadingBytes, Waits: true,
	WhenFull: "Pages of the console wait for each other. Clients notice nothing.",
	Advice:   "Use the consoles of several brokers, or give this broker more memory.",
}}
