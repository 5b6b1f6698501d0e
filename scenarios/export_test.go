package scenarios

// StoreCases need neither a metastore nor multipart uploads.
var StoreCases = storeCases
