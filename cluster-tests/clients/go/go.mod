module scenario

go 1.27.0
