module driver

go 1.27

require tsq.invalid/tsq.git/clients/go v0.0.0

replace tsq.invalid/tsq.git/clients/go => ../../../clients/go
