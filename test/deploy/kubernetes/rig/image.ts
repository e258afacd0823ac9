/**
 * Stands in for images. Each has this machine's `/usr`, Node, and the built checkout in the place
 * where the Dockerfile puts it. An image exists if `images` has a folder with its URL-encoded name.
 * An empty folder is conclave's image. Any other is the working directory of a service's image.
 */

import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { CHECKOUT, runShell, STATE } from './machine.js'

/** The folder with `usr`, `opt` and `cache`, which all containers share. */
export const IMAGE_FILES = `${STATE}/image`

/** What differs between images. */
export interface Image {
  /** The folder of a service's files. */
  readonly app?: string
  readonly variables: Readonly<Record<string, string>>
}

/** Fills {@link IMAGE_FILES}. */
export function prepareImageFiles(): Promise<void> {
  return runShell(`mkdir ${IMAGE_FILES} && cd ${IMAGE_FILES}
    mkdir -p usr opt/node opt/conclave/bin opt/conclave/dist opt/conclave/node_modules
    mkdir -m 1777 cache && touch opt/node/node
    mount -o bind,ro /usr usr
    mount -o bind,ro '${process.execPath}' opt/node/node
    cd opt/conclave
    for name in dist node_modules; do mount -o bind,ro '${CHECKOUT}'/$name $name; done
    cp '${CHECKOUT}/package.json' '${CHECKOUT}/deploy/docker/health-check.mjs' .
    printf '#!/bin/sh\\nexec node /opt/conclave/dist/server/cli/main.js "$@"' >bin/conclave
    chmod +x bin/conclave`)
}

/** Returns an image, or undefined if it has not been pushed. */
export function pullImage(name: string): Image | undefined {
  const app = `${STATE}/images/${encodeURIComponent(name)}`
  if (!existsSync(app)) return undefined
  if (readdirSync(app).length > 0) return { app, variables: {} }
  const dockerfile = readFileSync(`${CHECKOUT}/deploy/docker/Dockerfile`, 'utf8')
  const settings = [...dockerfile.matchAll(/ (ETCD_\w+)=(\S+)/g)]
  return { variables: Object.fromEntries(settings.map((match) => match.slice(1))) }
}
