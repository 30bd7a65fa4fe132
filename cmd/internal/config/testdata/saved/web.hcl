# one service, written as blocks
service {
  name = "shop"
  id   = "shop-1"
  port = 8080
  tags = ["v1", "café public"]

  meta = {
    team = "orders"
  }

  check {
    http     = "http://127.0.21.9:18080/health"
    interval = "10s"
    timeout  = "1s"
  }
}
