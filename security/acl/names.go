package acl

import "strings"

// Operation is what a client does with a resource. The numbers are Kafka's.
type Operation int8

// The operations. AnyOperation occurs only in filters, which select ACLs to list or delete. All occurs in an ACL, and stands for
// every operation.
const (
	UnknownOperation Operation = iota
	AnyOperation
	All
	Read
	Write
	Create
	Delete
	Alter
	Describe
	ClusterAction
	DescribeConfigs
	AlterConfigs
	IdempotentWrite
	CreateTokens
	DescribeTokens
)

// ResourceType is the type of a resource. The numbers are Kafka's.
type ResourceType int8

// The types of resources. AnyType is for filters.
const (
	UnknownType ResourceType = iota
	AnyType
	Topic
	Group
	Cluster
	TransactionalID
	DelegationToken
	User
)

// PatternKind says how the name in an ACL is compared with the name of a resource: as a whole, or as a prefix. The numbers are
// Kafka's.
type PatternKind int8

// The kinds of patterns. AnyKind and Match are for filters. Match selects all ACLs that apply to a resource of the given name.
const (
	UnknownKind PatternKind = iota
	AnyKind
	Match
	Literal
	Prefixed
)

// Permission is whether an ACL allows or denies. The numbers are Kafka's.
type Permission int8

// The permissions. AnyPermission is for filters.
const (
	UnknownPermission Permission = iota
	AnyPermission
	Deny
	Allow
)

var (
	// The names are indexed by the constants above, so index 0 is always "Unknown".
	operationNames = [...]string{"Unknown", "Any", "All", "Read", "Write", "Create", "Delete", "Alter", "Describe", "ClusterAction",
		"DescribeConfigs", "AlterConfigs", "IdempotentWrite", "CreateTokens", "DescribeTokens"}
	typeNames       = [...]string{"Unknown", "Any", "Topic", "Group", "Cluster", "TransactionalId", "DelegationToken", "User"}
	kindNames       = [...]string{"Unknown", "Any", "Match", "Literal", "Prefixed"}
	permissionNames = [...]string{"Unknown", "Any", "Deny", "Allow"}
)

// ResourceTypes are the types that a resource can have.
var ResourceTypes = [...]ResourceType{Topic, Group, Cluster, TransactionalID, DelegationToken, User}

func name(names []string, i int8) string {
	if i < 0 || int(i) >= len(names) {
		return names[0]
	}
	return names[i]
}

// String returns Kafka's spelling, such as "ClusterAction".
func (o Operation) String() string { return name(operationNames[:], int8(o)) }

// String returns Kafka's spelling, such as "TransactionalId".
func (t ResourceType) String() string { return name(typeNames[:], int8(t)) }

// String returns Kafka's spelling, such as "Prefixed".
func (k PatternKind) String() string { return name(kindNames[:], int8(k)) }

// String returns "Allow" or "Deny".
func (p Permission) String() string { return name(permissionNames[:], int8(p)) }

// parse returns the index of text in names, or 0, the index of "Unknown". Like Kafka, it ignores case. It also ignores
// underscores, so that it reads both of Kafka's spellings: "TransactionalId" and "TRANSACTIONAL_ID".
func parse(names []string, text string) int8 {
	text = strings.ReplaceAll(text, "_", "")
	for i, known := range names {
		if strings.EqualFold(known, text) {
			return int8(i)
		}
	}
	return 0
}

// ParseOperation returns UnknownOperation if there is no such operation.
func ParseOperation(text string) Operation { return Operation(parse(operationNames[:], text)) }

// ParseResourceType returns UnknownType if there is no such type.
func ParseResourceType(text string) ResourceType { return ResourceType(parse(typeNames[:], text)) }

// ParsePatternKind returns UnknownKind if there is no such kind.
func ParsePatternKind(text string) PatternKind { return PatternKind(parse(kindNames[:], text)) }

// ParsePermission returns UnknownPermission if there is no such permission.
func ParsePermission(text string) Permission { return Permission(parse(permissionNames[:], text)) }
