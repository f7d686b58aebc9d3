package main

func Example() {
	main()
	// Output:
	// withdrawing with token 1
	// withdrawing with token 2
	// late write: piton: fence of "account" is stale: token 1, but the storage has recorded 2
}
