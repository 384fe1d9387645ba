// Package structure tests the rules about this module that the compiler does not check: the import
// order, and the number of methods of a type. It has only tests.
package structure
