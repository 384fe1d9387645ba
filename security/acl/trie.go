package acl

import (
	"hash/maphash"
	"iter"
	"slices"
)

// trie is an immutable map. A change copies only the nodes on the way to its key, and shares the others with the
// old map. So a new snapshot of the ACLs costs about the same with ten ACLs and with a million. The zero value is empty.
type trie[K comparable, V any] struct{ root *trieNode[K, V] }

// trieNode is a leaf with items, or has children. The hash of a key is the way to its leaf: the lowest trieBits bits choose
// the child of the root, the next trieBits bits choose the child of that node, and so on.
type trieNode[K comparable, V any] struct {
	children *[1 << trieBits]*trieNode[K, V] // nil in a leaf
	items    []trieItem[K, V]
}

type trieItem[K comparable, V any] struct {
	hash  uint64
	key   K
	value V
}

const (
	trieBits     = 4
	trieMask     = 1<<trieBits - 1
	trieHashBits = 64
	// maxLeaf is the number of items above which a leaf is divided, if the hash has bits left.
	maxLeaf = 16
)

// trieSeed is random, so nobody can choose names with the same hash.
var trieSeed = maphash.MakeSeed()

// get returns the value of a key, or the zero value.
func (t trie[K, V]) get(key K) (value V) {
	if t.root == nil {
		return value
	}
	hash := maphash.Comparable(trieSeed, key)
	n := t.root
	for bits := hash; n.children != nil; bits >>= trieBits {
		n = n.children[bits&trieMask]
		if n == nil {
			return value
		}
	}
	for i := range n.items {
		if item := &n.items[i]; item.hash == hash && item.key == key {
			return item.value
		}
	}
	return value
}

func (t trie[K, V]) empty() bool { return t.root == nil }

func (t trie[K, V]) with(key K, value V) trie[K, V] {
	item := trieItem[K, V]{hash: maphash.Comparable(trieSeed, key), key: key, value: value}
	const shift, add = 0, true
	return trie[K, V]{root: t.root.change(item, shift, add)}
}

func (t trie[K, V]) without(key K) trie[K, V] {
	item := trieItem[K, V]{hash: maphash.Comparable(trieSeed, key), key: key}
	const shift, add = 0, false
	return trie[K, V]{root: t.root.change(item, shift, add)}
}

// change returns a changed copy of the subtree n. If add is true, the copy has the item. Otherwise it lacks the item's key.
// shift is the number of bits of the hash that the levels above have used. An empty subtree is nil, both as n and as the result.
func (n *trieNode[K, V]) change(item trieItem[K, V], shift int, add bool) *trieNode[K, V] {
	if n != nil && n.children != nil {
		children := *n.children
		i := (item.hash >> shift) & trieMask
		children[i] = children[i].change(item, shift+trieBits, add)
		if children == [1 << trieBits]*trieNode[K, V]{} {
			return nil
		}
		return &trieNode[K, V]{children: &children}
	}
	var items []trieItem[K, V]
	if n != nil {
		items = append(make([]trieItem[K, V], 0, len(n.items)+1), n.items...)
		items = slices.DeleteFunc(items, func(old trieItem[K, V]) bool { return old.hash == item.hash && old.key == item.key })
	}
	if add {
		items = append(items, item)
	}
	switch {
	case len(items) == 0:
		return nil
	case len(items) <= maxLeaf || shift >= trieHashBits:
		return &trieNode[K, V]{items: items}
	}
	// The leaf is too large. Spread its items over new children.
	divided := &trieNode[K, V]{children: new([1 << trieBits]*trieNode[K, V])}
	for _, one := range items {
		i := (one.hash >> shift) & trieMask
		divided.children[i] = divided.children[i].change(one, shift+trieBits, true)
	}
	return divided
}

// all iterates over the map, in no order.
func (t trie[K, V]) all() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { t.root.walk(yield) }
}

func (n *trieNode[K, V]) walk(yield func(K, V) bool) (more bool) {
	if n == nil {
		return true
	}
	for i := range n.items {
		if !yield(n.items[i].key, n.items[i].value) {
			return false
		}
	}
	if n.children != nil {
		for _, child := range n.children {
			if !child.walk(yield) {
				return false
			}
		}
	}
	return true
}
