// The compiler and the bundler print nothing, so a newcomer could take the first build for a hang.

import { existsSync } from 'node:fs'

if (!existsSync('dist'))
  console.error('Compiling tsq. The first time, this takes a minute or two without output.')
