package cmdio

const DefaultServer = "127.0.0.1:7070"
