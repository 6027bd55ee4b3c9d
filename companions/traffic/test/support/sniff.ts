// `tsq sniff` as a program of its own.

process.argv.splice(2, 0, 'sniff')
await import('./run.ts')
