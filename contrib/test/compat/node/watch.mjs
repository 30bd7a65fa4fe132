// Prints each value of a key that a watch of the npm package "consul" reports, until it is stopped.
// Usage: CONSUL_HTTP_ADDR=host:port node watch.mjs KEY
import Consul from "consul";

const [host, port] = process.env.CONSUL_HTTP_ADDR.split(":");
const consul = new Consul({ host, port: Number(port) });

const watch = consul.watch({ method: consul.kv.get, options: { key: process.argv[2] } });
watch.on("change", (pair) => console.log(pair?.Value ?? "missing"));
watch.on("error", (err) => console.log(`error: ${err.message}`)); // the watch tries again by itself
