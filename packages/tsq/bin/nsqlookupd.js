#!/usr/bin/env node
import { setFlagsFromString } from 'node:v8'

import { launch } from '../dist/src/launch.js'

// V8 lets the space for young objects grow to 32 MB and keeps it; what an nsqlookupd makes dies at once, so 2 MB do. It
// must be said before anything is loaded. The difference is 25 MB with 100 nsqd and 1,000 topics (bench/lookup.ts).
setFlagsFromString('--semi-space-growth-factor=1')
void launch(async () => (await import('@tsq/nsqlookupd')).main)
