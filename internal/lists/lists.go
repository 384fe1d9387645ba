// Package lists selects and converts the elements of short lists, such as the replicas of a partition. Each function returns a
// new list. That list keeps the order of the input and is never nil, except for the result of Distinct.
package lists

import (
	"cmp"
	"slices"
)

// Filter returns the elements for which keep is true.
func Filter[T any](list []T, keep func(T) bool) []T {
	kept := make([]T, 0, len(list))
	for _, element := range list {
		if keep(element) {
			kept = append(kept, element)
		}
	}
	return kept
}

// WithoutFunc returns the elements for which drop is false.
func WithoutFunc[T any](list []T, drop func(T) bool) []T {
	return Filter(list, func(element T) bool { return !drop(element) })
}

// Without returns the elements that are not in drop.
func Without[T comparable](list, drop []T) []T {
	return WithoutFunc(list, func(element T) bool { return slices.Contains(drop, element) })
}

// Distinct returns each element once, in ascending order. It returns nil for an empty list.
func Distinct[T cmp.Ordered](list []T) []T { return slices.Compact(slices.Sorted(slices.Values(list))) }

// Map returns the converted elements.
func Map[T, U any](list []T, convert func(T) U) []U {
	converted := make([]U, len(list))
	for i, element := range list {
		converted[i] = convert(element)
	}
	return converted
}

// ChangedKeys returns the keys that only one of two maps has, or whose values differ, in ascending order.
func ChangedKeys(before, after map[string]string) []string {
	changed := []string{}
	for key, old := range before {
		if value, stays := after[key]; !stays || value != old {
			changed = append(changed, key)
		}
	}
	for key := range after {
		if _, had := before[key]; !had {
			changed = append(changed, key)
		}
	}
	slices.Sort(changed)
	return changed
}
