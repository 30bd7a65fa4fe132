package stats

// PrivatePorts names the instances of the agent's containers that DNS gives to other hosts with an address on loopback.
const PrivatePorts Text = "agent.private_ports"
