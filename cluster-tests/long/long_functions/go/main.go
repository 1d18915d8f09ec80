// Command worker serves the measured functions: `worker orbit PORT NODE`, or `worker restate PORT`.
package main

import (
	"log"
	"os"
)

type payload struct {
	Data string `json:"data"`
}

func main() {
	switch arguments := os.Args[1:]; {
	case len(arguments) == 3 && arguments[0] == "orbit":
		log.Fatal(serveOrbit("127.0.0.1:"+arguments[1], arguments[2]))
	case len(arguments) == 2 && arguments[0] == "restate":
		log.Fatal(serveRestate("127.0.0.1:" + arguments[1]))
	}
	log.Fatal("use: worker orbit PORT NODE, or: worker restate PORT")
}
