#!/usr/bin/env node
import { launch } from '../dist/src/launch.js'

void launch(async () => (await import('@tsq/tools')).nsqTail)
