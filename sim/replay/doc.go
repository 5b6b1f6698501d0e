// Package replay replays a journal of production (prod/journal, in the form of
// core/transcript). It boots the same root machines, gives them the recorded turns, and
// compares the effects that they emit with the recorded ones. A machine is a function of
// its turns. So if an effect differs, the code has changed, or the journal is wrong.
//
// Judge checks the invariants on the recorded writes of one or several journals, and a violation
// can be turned into a record (package record) that needs no journal. PrintKey lists the turns of
// one key.
//
// From any turn of a journal, the simulator can also continue: with the machines as they
// were, the world as far as the journal knows it, and faults of one's choice.
package replay
