// Package structure tests the rules about this module that the compiler does not check: the import
// order, and which packages need the race detector. It has only tests.
package structure
