// Package drills goes through the bad days of the manual on three real nodes. It types the commands that a page begins with, as they
// stand there, and then opens everything that was encrypted before.
//
//	make drills
//
// prints for each how long the service was away or at risk, what was lost, and what the operator saw.
package drills
