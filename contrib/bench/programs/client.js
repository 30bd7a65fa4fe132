// Connects to port 8080 of a name 20 times a second.
const name = process.argv[2];
setInterval(() => {
  require("net").connect(8080, name).on("error", (e) => console.error(e.code)).end(`GET / HTTP/1.0\r\nHost: ${name}\r\n\r\n`).resume();
}, 50);
