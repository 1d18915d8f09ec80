package main

import "orbit-sdk/orbit"

type Transfer struct {
	From  string `json:"from"`
	To    string `json:"to"`
	Cents int    `json:"cents"`
}

func main() {
	worker := orbit.NewWorker(address(), orbit.WorkerOptions{})
	register(worker, NewBank())
	worker.Main()
}

func register(worker *orbit.Worker, bank *Bank) orbit.Target[Transfer, string] {
	reverse := orbit.HandleTask(worker, "bank.reverse", "1.0.0", bank.Reverse)

	transfer := func(f *orbit.Flow, t Transfer) (string, error) {
		withdrawal, deposit := Entry{t.From, -t.Cents}, Entry{t.To, t.Cents}
		if _, err := orbit.Step(f, "withdraw", bank.Book, withdrawal, orbit.Compensate(reverse)).Get(); err != nil {
			return "", err
		}
		// If the deposit is refused, its error fails the function, and Orbit refunds the withdrawal.
		if _, err := orbit.Step(f, "deposit", bank.Book, deposit, orbit.Compensate(reverse)).Get(); err != nil {
			return "", err
		}
		return "sent to " + t.To, nil
	}
	return orbit.Function(worker, "transfer", "1.0.0", transfer, orbit.Uses(reverse), orbit.StableKeys())
}
