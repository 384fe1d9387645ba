package mirrorstatus

// ACLs is the result of comparing the ACLs of this cluster with those of the source, the cluster that a mirror copies.
type ACLs struct {
	State  State  `json:"state"`            // Following if they are equal
	Reason string `json:"reason,omitempty"` // why they are not equal; in the state Conflict, the text can name ACLs
}

// ACLPreview has the changes that the first copy of the ACLs would make, and that need the
// operator's consent.
type ACLPreview struct {
	Error       string   `json:"error,omitempty"`       // why there is no preview
	Removed     []string `json:"removed,omitempty"`     // ACLs of this cluster that the copy would delete
	Restricting []string `json:"restricting,omitempty"` // new ACLs that may take rights from brokers and operators
	AddsFence   bool     `json:"addsFence,omitempty"`   // a new ACL denies all users Write on a topic, as the fence of a switch does
}
