package consullock

var Escape = escape
