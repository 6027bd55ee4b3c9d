#!/usr/bin/env node
import { launch } from '../dist/src/launch.js'

void launch(async () => (await import('../dist/src/main.js')).main)
