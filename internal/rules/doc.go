// Package rules tests the structure of the repository and the accuracy of its documentation.
package rules
