/** Name, flags and help text of `conclave doctor`. */

import type { Command } from 'commander'
import type { Runner } from '../../core/cli-context.js'
import { listFlag, prefixFlag } from '../../core/flags/flag-builders.js'
import type { DoctorFlags } from './doctor-command.js'

const HELP = `
Checks:
  connection      endpoints that fail from here or belong to another cluster; a refused login
  quorum          no leader, or no majority stores a request
  members         a member is down, cut off from another, commits no writes, or was never started
  alarms          NOSPACE or CORRUPT
  space           over 85% of the database or heap quota; less free disk space than
                  512 MiB or the size of the data; an etcd that does not compact, as a note
                  from 10% of its quota and as a warning from 50%
  disk            a quarter of the last 5 minutes' log writes, and at least 5, took over 64 ms
  clocks          a member's clock is over 1 s from the median, beyond the round trips
  versions        members run different releases
  certificates    the certificate of a member, an authority or a connected client, --cert or
                  --cacert is in its last 30 days, and in the last fifth of its lifetime;
                  a member has a shorter revocation list than another
  backups         no member has --backup-dir; a backup failed, or is two intervals and 5 minutes old
  authentication  no users; a URL beyond loopback without TLS
  proxy           a proxy, tunnel or NAT lies between this machine and an endpoint
  jobs            late, missed, aborted, failing, hanging, or declared by no instance; a run
                  hangs if it makes ticks be skipped, and takes a minute and ten times as
                  long as the last one, or 5 minutes if that one has not succeeded
  queues          dead letters; items that fail, have no consumer, or wait for 5 minutes
  topics          a cursor is over 1000 messages behind, or its next message was dropped
  locks           held for 5 minutes, or ten times as long as usual while others wait
  leaders         callbacks that keep throwing or do not stop; candidates without a leader
  shards          no owner for a minute; callbacks that keep throwing or do not stop
  services        a failing health check, an invalid configuration, a stalled subscriber;
                  a consumer, job or registration that the cluster refuses
  losses          work that a service has lost in the last hour

It asks the endpoints, and the other members at their advertised URLs. It sends a write through
each member, which changes no data. Each request may take --command-timeout.

Exit code: 1 with an error, 3 with only warnings, otherwise 0.`

/** Adds the command to the program. Its code loads when it runs. */
export function addDoctorCommand(program: Command, run: Runner): void {
  program
    .command('doctor')
    .usage('[options]')
    .description('Say what is wrong with a cluster, and what to do')
    .argument('[words...]')
    .addOption(prefixFlag())
    .addOption(listFlag('skip', 'checks', 'Comma-separated checks to report as not checked'))
    .addHelpText('after', HELP)
    .action(
      run<DoctorFlags>(async (context, words, flags) =>
        (await import('./doctor-command.js')).doctorCommand(context, words, flags),
      ),
    )
}
