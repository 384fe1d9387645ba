package acl

// Operations is a set of operations. Operation n is bit n, as in the authorized operations of
// Kafka's responses.
type Operations uint32

const allOperations = ^Operations(0)

// SetOf returns the set of these operations. If one of them is All, the set has every operation.
func SetOf(operations ...Operation) (s Operations) {
	for _, o := range operations {
		if o == All {
			return allOperations
		}
		s |= 1 << o
	}
	return s
}

// Has reports whether the set has an operation.
func (s Operations) Has(o Operation) bool { return s&(1<<o) != 0 }

// implied returns the set together with the operations that its members imply. For example, Read implies Describe.
func (s Operations) implied() Operations {
	if s&SetOf(Read, Write, Delete, Alter) != 0 {
		s |= SetOf(Describe)
	}
	if s.Has(AlterConfigs) {
		s |= SetOf(DescribeConfigs)
	}
	return s
}

var supported = map[ResourceType]Operations{
	Topic:           SetOf(Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs),
	Group:           SetOf(Read, Delete, Describe),
	Cluster:         SetOf(Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite),
	TransactionalID: SetOf(Write, Describe),
	DelegationToken: SetOf(Describe),
	User:            SetOf(CreateTokens, DescribeTokens),
}

// Supported returns the operations of the set that exist for a type of resource.
func (s Operations) Supported(t ResourceType) Operations { return s & supported[t] }

// List returns the operations of the set that have an effect on a type of resource. For groups, those are more than
// Supported returns: DescribeConfigs and AlterConfigs guard the settings of groups here, but do not exist for groups in Kafka 3.9.
func (s Operations) List(t ResourceType) (list []Operation) {
	for o := Read; o <= DescribeTokens; o++ { // from the first to the last single operation
		forGroupSettings := t == Group && (o == DescribeConfigs || o == AlterConfigs)
		if s.Has(o) && (supported[t].Has(o) || forGroupSettings) {
			list = append(list, o)
		}
	}
	return list
}
