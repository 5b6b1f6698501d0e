package host

// copiesEvery makes one seed in so many start a copy of the metastore: those that leave copiesAt.
const copiesEvery, copiesAt = 25, 21

// liveWithACopy starts a copy of the metastore beside it. Half of the runs have another disaster after it.
func liveWithACopy(l Life) Report {
	var got recoveries
	disasters := []disaster{{metastoreCopied, &got}, {disasterKind(newRand(l.Seed, 6).IntN(int(numDisasters))), &got}}
	return l.run(disasters[:1+l.Seed%2]...)
}
