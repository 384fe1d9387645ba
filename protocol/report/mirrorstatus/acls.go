package mirrorstatus

// ACLs is the result of comparing the ACLs of this cluster with those of the source.
type ACLs struct {
	State  State  `json:"state"`            // Following if they are equal
	Reason string `json:"reason,omitempty"` // why they are not equal; in the state Conflict, the text can name ACLs
}

// ACLPreview has the changes that copying the ACLs for the first time would make, and that need the operator's consent.
type ACLPreview struct {
	Error       string   `json:"error,omitempty"`       // why there is no preview
	Removed     []string `json:"removed,omitempty"`     // ACLs of this cluster that the mirror would delete
	Restricting []string `json:"restricting,omitempty"` // new ACLs that may take rights from brokers and operators
	AddsFence   bool     `json:"addsFence,omitempty"`   // a new ACL denies all users Write on a topic, as the fence of a switch does
}
