// Package audit builds the report of piton audit.
//
// Results come from Go source ([Code]), configuration files ([Files]) and running servers
// ([Targets.Check]). [New] groups them under the items of the [Checklist], and [Report] renders
// them. An item fails if any of its checks fails, and otherwise passes if at least one passed.
package audit
