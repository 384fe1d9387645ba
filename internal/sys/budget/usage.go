package budget

// Usage describes one budget at one moment. Metrics and doctor show it.
type Usage struct {
	Name  string // the value of the metrics' label, such as "client_requests"
	Limit int64
	Used  int64
	Full  int64 // how often work has waited or was refused since the start, because the budget was full
}
