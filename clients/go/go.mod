module tsq.invalid/tsq.git/clients/go

go 1.27
