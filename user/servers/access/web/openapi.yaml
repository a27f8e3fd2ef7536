openapi: 3.0.3
info:
  title: Shoal API
  version: "1"
  description: Every node serves this API on port 443. Create a token with `access add-token NAME`.
servers:
  - url: /
security:
  - token: []

components:
  securitySchemes:
    token: {type: http, scheme: bearer}
  parameters:
    node: &node {name: node, in: path, required: true, description: Number or name, schema: {type: string}}
    job: &job {name: job, in: path, required: true, description: Id or name, schema: {type: string}}
    directory: &directory
      {name: directory, in: query, description: Where relative paths start, schema: {type: string, default: /tmp}}
    mode: &mode {name: mode, in: query, description: Permission bits in octal, schema: {type: string, example: "755"}}
    prefix: &prefix {name: prefix, in: query, schema: {type: string}}
    if_revision: &if_revision
      {name: if_revision, in: query, description: The key must have this revision; 0 means absent, schema: {type: integer}}
    if_match: &if_match
      {name: If-Match, in: header, description: "`*`, or entity tags of which one must be the present ETag", schema: {type: string}}
    if_none_match: &if_none_match
      {name: If-None-Match, in: header, description: "`*` if it must not exist, or entity tags that it must not have", schema: {type: string}}
    if_unmodified_since: &if_unmodified_since {name: If-Unmodified-Since, in: header, schema: {type: string}}
    lock: &lock {name: lock, in: query, description: This lock must still be held with the fence, schema: {type: string}}
    fence: &fence {name: fence, in: query, schema: {$ref: "#/components/schemas/Fence"}}
  responses:
    Error: &error
      description: >
        400 invalid input; 401 missing or invalid token; 403 permission denied; 404 not found; 409 lock held or change
        refused; 410 watch history compacted; 412 condition failed; 408, 413, 414, 429 and 431 over a limit; 415, 417 and 501
        unsupported encoding or expectation; 416 range beyond the end; 503 no quorum, nothing changed;
        504 outcome unknown; 507 full.
      content:
        application/json:
          schema: {type: object, required: [error], properties: {error: {type: string}}}
    NotModified: &not_modified {description: The client has the present version}
    Text: &text {description: Plain text, content: {text/plain: {schema: {type: string}}}}
    Done: &done {description: The change is committed, content: {application/json: {schema: {type: object}}}}
    Message: &message
      description: The change is committed
      content: {application/json: {schema: {type: object, required: [message], properties: {message: {type: string}}}}}
    Job: &one_job {description: The job, content: {application/json: {schema: {$ref: "#/components/schemas/Job"}}}}
    File: &file {description: The file, content: {application/json: {schema: {$ref: "#/components/schemas/File"}}}}
    Output: &output
      description: >
        One JSON object per line, as the command runs: `stream` (stdout or stderr) and `text`. The last has the exit
        `status`. The command is killed if the connection is lost.
      content: {application/x-ndjson: {schema: {type: string}}}
    Versions: &versions
      description: What `upgrade status --json` prints
      content: {application/json: {schema: {$ref: "#/components/schemas/Versions"}}}
    Capacity: &capacity
      description: What `job nodes --json` prints
      content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Capacity"}}}}
    Key: &key {description: The key, content: {application/json: {schema: {$ref: "#/components/schemas/Key"}}}}
    Lease: &lease
      description: The lock is held
      content:
        application/json:
          schema:
            type: object
            required: [lease, fence, ttl_ms]
            properties:
              lease: {type: string, description: The secret that renews and releases the lock}
              fence: {$ref: "#/components/schemas/Fence"}
              ttl_ms: {type: integer}
  requestBodies:
    Submission: &submission
      required: true
      content:
        application/json: {schema: {$ref: "#/components/schemas/Submission"}}
        text/plain: {schema: {type: string, description: A job file}}
  schemas:
    Fence: {type: string, pattern: "^[0-9]+$", description: A 64-bit fencing token that grows with every grant}
    Key:
      type: object
      required: [key, revision]
      properties:
        key: {type: string}
        revision: {type: integer}
        value: {type: string, description: Bytes that are not UTF-8 are replaced}
        value_base64: {type: string, format: byte}
        bytes: {type: integer, description: The value's length; only in lists}
        type: {type: string, enum: [put, delete], description: Only in watches}
    Status:
      type: object
      required: [cluster, node, quorum, waiting_for, token_role, raft]
      properties:
        cluster: {type: string}
        node: {type: integer}
        quorum: {type: boolean}
        waiting_for: {type: string}
        token_role: {type: string, enum: [user, account, admin]}
        time_ms: {type: integer, description: This node's Unix time}
        token_name: {type: string}
        raft: {$ref: "#/components/schemas/Raft"}
    Raft:
      type: object
      description: What `raft --json` prints
      properties:
        name: {type: string}
        id: {type: string, nullable: true}
        node: {type: integer}
        state: {type: string}
        reason: {type: string}
        waiting: {type: string}
        role: {type: string, enum: [none, learner, follower, candidate, leader]}
        can_commit: {type: boolean}
        log_failing: {type: boolean}
        voter: {type: boolean}
        durable: {type: boolean}
        quorum: {type: boolean}
        leader: {type: integer, description: 0 if unknown}
        term: {type: integer}
        last_index: {type: integer}
        commit_index: {type: integer}
        applied_index: {type: integer}
        durable_index: {type: integer}
        nodes_known: {type: integer}
        nodes_up: {type: integer}
        frames_refused: {type: object, additionalProperties: {type: integer}}
    Node:
      type: object
      required: [node, name, address, state]
      properties:
        node: {type: integer}
        name: {type: string}
        address: {type: string, description: Empty while there is no link to the node}
        state: {type: string, enum: [up, down, removed, refused, unknown]}
        leader: {type: boolean}
        voter: {type: boolean}
        durable: {type: boolean}
        log_failing: {type: boolean}
        drained: {type: boolean}
        cpus: {type: integer}
        busy_percent: {type: integer}
        free_bytes: {type: integer}
        processes: {type: integer}
        note: {type: string}
        last_heard_ms: {type: integer}
        version: {type: string}
        self: {type: boolean, description: It answered this request}
    Capacity:
      type: object
      required: [node, name, state]
      properties:
        node: {type: integer}
        name: {type: string}
        state: {type: string, enum: [ready, draining, drained, down]}
        tasks: {type: integer}
        memory_bytes: {type: integer}
        memory_reserved: {type: integer}
        millicores: {type: integer}
        millicores_reserved: {type: integer}
        slots: {type: integer}
        slots_used: {type: integer}
        labels: {type: object, additionalProperties: {type: string}}
    File:
      type: object
      required: [name, type, bytes]
      properties:
        name: {type: string, description: The path; in a directory's list only its last part}
        type: {type: string, enum: [file, directory, link, other]}
        bytes: {type: integer}
        mode: {type: string, description: Octal}
        user: {type: integer}
        group: {type: integer}
        modified: {type: integer, description: Unix time}
    Process:
      type: object
      required: [id, node, command, state]
      properties:
        id: {type: string, example: "2.17"}
        node: {type: integer}
        command: {type: string}
        state: {type: string, enum: [preparing, running, stopped, ended]}
        server: {type: boolean}
        memory_bytes: {type: integer}
        cpu_ms: {type: integer}
        threads: {type: integer}
    Versions:
      type: object
      required: [level, nodes]
      properties:
        level: {type: integer, description: The cluster's format level}
        nodes:
          type: array
          items:
            type: object
            properties:
              node: {type: integer}
              version: {type: string, nullable: true}
              level: {type: integer, description: The highest that its image supports}
              abi: {type: integer}
              ready: {type: boolean}
              drained: {type: boolean}
    Credential:
      type: object
      required: [name, role]
      properties:
        name: {type: string}
        role: &role {type: string, enum: [user, account, admin]}
        credential: {type: string, description: A key's fingerprint or the start of a token's digest}
        token: {type: string, description: Only when it is created}
        site_uid: {type: integer, description: Only in a listing and for an account that has site ids}
        site_gid: {type: integer, description: Its primary group at the site}
    SiteIds:
      type: object
      required: [accounts, groups]
      properties:
        accounts:
          type: array
          items:
            type: object
            required: [name, id, imported, site_uid, site_gid, home]
            properties:
              name: {type: string, description: The admin role is called root}
              id: {type: integer, description: The user id in Shoal}
              imported: {type: boolean}
              site_uid: {type: integer}
              site_gid: {type: integer, description: The primary group}
              home: {type: string}
        groups:
          type: array
          items:
            type: object
            required: [name, id, imported, site_gid]
            properties:
              name: {type: string}
              id: {type: integer, description: The group id in Shoal. A private group has its account's id}
              imported: {type: boolean}
              site_gid: {type: integer}
    Submission:
      type: object
      description: >
        Every key of a job file is a field, with `-` or `_`. An array repeats an option. Paths are those of the node that
        gets the request. `command` may be left out if `image` is given.
      additionalProperties: true
      properties:
        command: {type: array, minItems: 1, items: {type: string}, example: [sleep, "60"]}
        name: {type: string}
        image: {type: string}
        count: {type: integer}
        mem: {type: string, example: 16M}
        scratch: {type: string, example: 20G}
        cpu: {type: number}
        restart: {type: string, enum: [never, on-failure, always]}
        timeout: {type: string, example: 10m}
        after: {oneOf: [{type: string}, {type: array, items: {type: string}}]}
        priority: {type: integer}
        movable: {type: boolean}
        directory: {type: string, description: 'Where the tasks start: a path, or scratch'}
        checkpoint: {type: string, example: 60s}
        undo: {type: string, enum: [auto, always, never]}
        file: {type: array, items: {type: string}}
        env: {type: object, additionalProperties: {type: string}}
        env_file: {type: string, description: The path of a file with NAME=VALUE lines}
        output: {type: string, example: /data/out/%j.txt}
        error: {type: string}
        nodes: {type: integer, description: The size of an allocation}
        exclusive: {type: boolean}
    Job:
      type: object
      required: [id]
      description: Options and tasks are included only when one job is asked for
      properties: &job_fields
        id: {type: integer}
        name: {type: string}
        state: {type: string, enum: [pending, running, stopping, succeeded, failed, stopped]}
        count: {type: integer}
        pending: {type: integer}
        running: {type: integer}
        succeeded: {type: integer}
        failed: {type: integer}
        cancelled: {type: integer}
        logs_lost: {type: integer, description: Attempts whose output could not be stored}
        priority: {type: integer}
        restart: {type: string, enum: [never, on-failure, always]}
        command: {type: string}
        reason: {type: string}
        submitted: {type: integer, description: Unix time}
        finished: {type: integer, description: Unix time; 0 until then}
        nodes: {type: array, items: {type: integer}, description: Where tasks run now}
        owner: {type: string, description: "`admin`, `user` or an account"}
        started: {type: integer, description: Unix time of its first task; 0 until then}
        cpu_ms: {type: integer, description: Of the attempts that have ended}
        peak_bytes: {type: integer, description: The most memory that one of them used}
        version: {type: integer, description: 0 as submitted; each update has a new number}
        update: {type: string, nullable: true, description: "`rolling`, `reverting`, `done` or `reverted`"}
        grace_ms: {type: integer}
        max_running: {type: integer}
        max_fails: {type: integer}
        hold: {type: boolean}
        begin: {type: integer, description: Unix time; 0 without one}
        deadline: {type: integer, description: Unix time; 0 without one}
        nice: {type: integer}
        after_either: {type: boolean}
        rank_settings:
          type: array
          description: Ranges of ranks, each with one setting of its own
          items:
            type: object
            properties:
              first: {type: integer}
              last: {type: integer}
              step: {type: integer}
              hold: {type: integer}
              begin: {type: integer}
              timeout_ms: {type: integer}
              memory_bytes: {type: integer}
              suspended: {type: integer}
        singleton: {type: boolean}
        warn_signal: {type: string, nullable: true}
        warn_ms: {type: integer}
        partition: {type: string, nullable: true}
        licenses: {type: string, nullable: true}
        waits_for:
          type: string
          nullable: true
          description: >
            `held`, `held_by_admin`, `begin`, `dependency`, `resources`, `priority`, `max_running`, `account_limit`, `suspended`,
            `licenses`, `maintenance`, `partition_down` or
            `schedule`. In lists too
        expected_start: {type: integer, description: Unix time for its next task; 0 if unknown. In lists too}
        each: {type: string, nullable: true}
        cron: {type: string, nullable: true}
        health: {type: string, nullable: true}
        health_interval_ms: {type: integer}
        health_timeout_ms: {type: integer}
        health_retries: {type: integer}
        health_wait_ms: {type: integer}
        scratch_bytes: {type: integer}
        stop_signal: {type: string, example: TERM}
        overlap: {type: boolean}
        title: {type: string, nullable: true}
        indices: {type: string, nullable: true}
        input: {type: string, nullable: true}
        output: {type: string, nullable: true}
        error: {type: string, nullable: true}
        append: {type: boolean}
        allocation: {type: boolean, description: 'Each task holds a node, and the first runs the command'}
        exclusive: {type: boolean}
        rerun_lost: {type: boolean}
        mail_type: {type: string, description: 'Types with commas between them, or NONE'}
        mail_user: {type: string, nullable: true}
        min_timeout_ms: {type: integer}
        min_nodes: {type: integer}
        max_nodes: {type: integer}
        note: {type: array, items: {type: string}}
        movable: {type: boolean}
        directory: {type: string, nullable: true, description: 'As given, or else the submitter''s in /data'}
        checkpoint_ms: {type: integer}
        undo: {type: string, enum: [auto, always, never]}
        suspended: {type: boolean}
        checkpoints_overdue: {type: integer, description: Tasks whose periodic checkpoint is overdue. In lists too}
        moves:
          type: array
          description: The tasks of a movable job
          items:
            type: object
            properties:
              rank: {type: integer}
              moves: {type: integer, description: How often it has continued from a checkpoint}
              checkpoints: {type: integer, description: How often it was saved}
              saved: {type: integer, description: Unix time of its checkpoint; 0 without one}
              obstacle: {type: string, nullable: true, description: Why it was not saved or restored}
        failed_ranks: {type: array, description: "Ranges as [first, last]", items: {type: array, items: {type: integer}}}
        memory_bytes: {type: integer}
        millicores: {type: integer}
        timeout_ms: {type: integer}
        per_node: {type: integer}
        placement: {type: string, enum: [spread, pack]}
        image: {type: string, nullable: true, description: The image's name at submission; empty if it was inherited}
        image_hash: {type: string, nullable: true}
        file: &texts {type: array, items: {type: string}}
        after: *texts
        after_any: *texts
        after_start: *texts
        after_failure: *texts
        after_rank: *texts
        require: *texts
        avoid: *texts
        volume: *texts
        port: *texts
        env: *texts
        warnings: {type: array, items: {type: string}, description: Only in the response to a submission}
        tasks: {type: array, description: Running and failed tasks; all of a small job, items: {$ref: "#/components/schemas/Task"}}
    Task:
      type: object
      properties:
        rank: {type: integer}
        attempt: {type: integer}
        node: {type: integer}
        node_name: {type: string}
        state: {type: string}
        status: {type: integer, nullable: true, description: As a shell would report it}
        process: {type: string, nullable: true}
        why: {type: string}
        version: {type: integer}
        healthy: {type: boolean, description: Its last health check passed}
    Attempt:
      type: object
      properties:
        rank: {type: integer}
        attempt: {type: integer}
        node: {type: integer}
        node_name: {type: string}
        state: {type: string}
        status: {type: integer, nullable: true}
        why: {type: string}
        outcome: {type: string, enum: [succeeded, failed, repeated, cancelled]}
        started_ms: {type: integer, description: Unix time; 0 if the measurements were lost}
        ended_ms: {type: integer}
        cpu_ms: {type: integer}
        peak_bytes: {type: integer}
        log_lost: {type: boolean}
    Partition:
      type: object
      properties:
        name: {type: string}
        state: {type: string, enum: [up, down, drain, inactive]}
        default: {type: boolean}
        require: {type: string, nullable: true}
        time_ms: {type: integer, description: The default time limit; 0 without one}
        max_time_ms: {type: integer}
        nodes: {type: array, items: {type: integer}}
        accounts: {type: array, items: {type: string}, description: It is open to all if this and `groups` are empty}
        groups: {type: array, items: {type: string}, description: Their members may submit too}
    License:
      type: object
      properties:
        name: {type: string}
        count: {type: integer}
        used: {type: integer}
        waiting: {type: integer, description: The jobs that need it and wait for licenses}
    Window:
      type: object
      properties:
        name: {type: string}
        active: {type: boolean}
        start: {type: integer, description: Unix time}
        end: {type: integer, description: Unix time; 0 if it lasts until it is removed}
        lead_ms: {type: integer}
        overrunning: {type: integer, description: The tasks that may still run during it}
        all_nodes: {type: boolean}
        nodes: {type: array, items: {type: integer}, description: Empty with `all_nodes`}
    Owner:
      type: object
      properties:
        owner: {type: string}
        limits:
          type: object
          description: 0 means no limit, or one share
          properties:
            millicores: {type: integer}
            memory_bytes: {type: integer}
            running: {type: integer}
            jobs: {type: integer}
            time_ms: {type: integer}
            shares: {type: integer}
        millicores: {type: integer}
        memory_bytes: {type: integer}
        running: {type: integer, description: Tasks}
        jobs: {type: integer, description: Unfinished jobs}
        reserved_cpu_ms: {type: integer, description: By all its tasks so far}
        recent_ppm: {type: integer, description: "Millionths of the cluster that it has held, as a decaying average"}
        finished: {type: integer, description: Jobs}
        failed: {type: integer}
        cpu_ms: {type: integer, description: That the finished jobs used}
    Placement:
      type: object
      required: [reason, nodes]
      properties:
        <<: *job_fields
        saved: {type: integer, description: Unix time of the job's last checkpoint; 0 without one}
        obstacle: {type: string, nullable: true, description: What prevents the next checkpoint}
        nodes:
          type: array
          items:
            type: object
            properties: {node: {type: integer}, name: {type: string}, tasks: {type: integer}, verdict: {type: string}}
        failures:
          type: array
          description: How the failed tasks of a job have ended, with the limit that they met
          items: {type: object, properties: {rank: {type: integer}, node_name: {type: string}, why: {type: string}}}
    Storage:
      type: object
      required: [health, stores]
      properties:
        health: {type: string, enum: [unused, healthy, repairing, degraded, unavailable]}
        epoch: {type: integer}
        replicas: {type: integer}
        available_replicas: {type: integer}
        in_memory: {type: boolean}
        total_bytes: {type: integer}
        free_bytes: {type: integer}
        stores: {type: array, items: {$ref: "#/components/schemas/Store"}}
    Disk:
      type: object
      properties:
        node: {type: integer}
        name: {type: string}
        serial: {type: string}
        model: {type: string}
        health: {type: string, enum: [ok, warning, unknown]}
        warning: {type: string}
        temperature_celsius: {type: integer, nullable: true}
        wear_percent: {type: integer, nullable: true}
        media_errors: {type: integer, nullable: true}
        power_on_hours: {type: integer, nullable: true}
        encryption: {type: string, nullable: true, enum: [none, clear, encrypted, locked, wiping, keyless, erased, damaged, null]}
    Space:
      type: object
      required: [user, role, bytes, files]
      properties:
        user: {type: integer}
        role: {type: string, enum: [admin, user, account]}
        account: {type: string, nullable: true}
        bytes: {type: integer}
        files: {type: integer}
        quota_bytes: {type: integer, nullable: true}
        quota_files: {type: integer, nullable: true}
    GroupSpace:
      type: object
      required: [id, bytes, files]
      properties:
        id: {type: integer}
        group: {type: string, nullable: true, description: Null for a deleted group}
        bytes: {type: integer}
        files: {type: integer}
        quota_bytes: {type: integer, nullable: true}
        quota_files: {type: integer, nullable: true}
    Store:
      type: object
      properties:
        node: {type: integer}
        state: {type: string}
        disk: {type: string, nullable: true, description: "Its name, if the node has several"}
        activity: {type: string}
        domain: {type: string, nullable: true}
        total_bytes: {type: integer}
        free_bytes: {type: integer}
        registers: {type: integer}
        chunks: {type: integer}
        visited: {type: integer}
        seconds_left: {type: integer, description: "Of the activity, at its rate so far; 0 if not known"}
        incomplete: {type: integer}
        damaged: {type: integer}
        repaired: {type: integer}
        corrupt: {type: integer}
        collected: {type: integer}
    Lock:
      type: object
      required: [name, mode, holders, waiters]
      properties:
        name: {type: string, description: The first 63 bytes}
        mode: {type: string, enum: [exclusive, shared, semaphore, election, barrier]}
        holders:
          type: array
          items: {type: object, properties: {node: {type: integer}, fence: {$ref: "#/components/schemas/Fence"}}}
        waiters:
          type: array
          items: {type: object, properties: {node: {type: integer}}}

paths:
  /healthz:
    get:
      summary: Whether this node can commit and serve /data
      security: []
      responses: {"200": *text, "503": *text, default: *error}
  /metrics:
    get:
      summary: Metrics in the Prometheus text format
      parameters:
        - {name: local, in: query, description: Only the series of this node, schema: &flag {type: integer, enum: [0, 1], default: 0}}
      responses: {"200": *text, default: *error}
  /v1/status:
    get:
      summary: This node's Raft state; needs no quorum
      responses:
        "200": {description: The state, content: {application/json: {schema: {$ref: "#/components/schemas/Status"}}}}
        default: *error
  /v1/nodes:
    get:
      summary: The nodes as this node sees them; needs no quorum
      parameters:
        - &nodes {name: nodes, in: query, description: "Only these names, numbers and ranges, such as 1-100,login", schema: {type: string}}
      responses:
        "200":
          description: The nodes
          content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Node"}}}}
        default: *error
  /v1/nodes/{node}/drain:
    post:
      summary: Move work and leadership off a node (admin role)
      parameters: [*node]
      responses: {"200": *message, default: *error}
  /v1/nodes/{node}/resume:
    post:
      summary: Undo a drain (admin role)
      parameters: [*node]
      responses: {"200": *message, default: *error}
  /v1/nodes/{node}/promote:
    post:
      summary: Make a node a voter (admin role)
      parameters: [*node]
      responses: {"200": *message, default: *error}
  /v1/nodes/{node}/demote:
    post:
      summary: Make a node a learner (admin role)
      parameters: [*node]
      responses: {"200": *message, default: *error}
  /v1/nodes/{node}/remove:
    post:
      summary: Remove a node from the cluster (admin role)
      parameters: [*node]
      responses: {"200": *message, default: *error}
  /v1/nodes/{node}/labels:
    post:
      summary: Set labels of a node, or remove those whose value is null (admin role)
      parameters: [*node]
      requestBody: {content: {application/json: {schema: {type: object, additionalProperties: {type: string, nullable: true}}}}}
      responses: {"200": *capacity, default: *error}
  /v1/nodes/{node}/log:
    get:
      summary: A node's kernel log
      parameters: [*node, {name: process, in: query, description: Only the lines about this name or id, schema: {type: string}}]
      responses: {"200": *text, default: *error}
  /v1/processes:
    get:
      summary: The processes of all nodes
      parameters: [{name: all, in: query, description: Servers too, schema: *flag}]
      responses:
        "200": &processes
          description: What `ps --json` prints
          content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Process"}}}}
        "206": {<<: *processes, description: A node does not answer}
        default: *error
  /v1/processes/{process}/kill:
    post:
      summary: Send a signal to a process
      parameters:
        - {name: process, in: path, required: true, schema: {type: string, example: "2.17"}}
        - {name: signal, in: query, description: A name or number, schema: {type: string, default: TERM}}
      responses: {"200": {<<: *done, description: The signal was sent}, default: *error}
  /v1/commands:
    post:
      summary: Run a command on this node with the token's role, in its home directory and with no input
      requestBody: &command_body
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [command]
              properties:
                command: {type: array, minItems: 1, items: {type: string}, description: A single string is a command line}
      responses: {"200": *output, default: *error}
  /v1/backup:
    get:
      summary: A backup of the tables, as `backup` writes it (admin role)
      parameters: [{name: local, in: query, description: Of this node's copy; needs no quorum, schema: *flag}]
      responses:
        "200": {description: The backup, content: {application/octet-stream: {schema: {type: string, format: binary}}}}
        default: *error
  /v1/upgrade:
    get:
      summary: The nodes' versions and the cluster's format level
      responses: {"200": *versions, default: *error}
    post:
      summary: Reboot the nodes into their boot image, this node last (admin role)
      parameters:
        - {name: node, in: query, description: "Only these names, numbers and ranges", schema: {type: string}}
        - {name: force, in: query, description: Even if the cluster stops meanwhile, schema: *flag}
        - {name: wait_s, in: query, description: For a node to return, schema: {type: integer, default: 600}}
        - {name: batch, in: query, description: The most nodes that are out of service at once, schema: {type: integer, minimum: 1, maximum: 1000}}
      responses: {"200": *output, default: *error}
  /v1/upgrade/finalize:
    post:
      summary: Raise the format level, after which the previous image can no longer be used (admin role)
      responses: {"200": *versions, default: *error}
  /v1/site-ids:
    get:
      summary: List the accounts and groups that have site ids
      responses:
        "200":
          description: What `access site list --json` prints
          content: {application/json: {schema: {$ref: "#/components/schemas/SiteIds"}}}
        default: *error
  /v1/credentials:
    get:
      summary: List SSH keys and API tokens (admin role, or an account for its own)
      responses:
        "200":
          description: What `access list --json` prints
          content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Credential"}}}}
        default: *error
    post:
      summary: Allow an SSH public key or, without `key`, create a token (admin role, or an account for itself)
      description: An admin must give `name`.
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, properties: {name: {type: string}, role: *role, key: {type: string}}}
      responses:
        "201": {description: It is stored, content: {application/json: {schema: {$ref: "#/components/schemas/Credential"}}}}
        default: *error
    delete:
      summary: Revoke one key or token (admin role, or an account for its own)
      parameters:
        - {name: credential, in: query, required: true, description: As it is listed, schema: {type: string}}
      responses:
        "200": {description: It is revoked, content: {application/json: {schema: {type: object}}}}
        default: *error
  /v1/credentials/{name}:
    delete:
      summary: Revoke all keys and tokens of a name (admin role)
      parameters:
        - {name: name, in: path, required: true, schema: {type: string}}
        - {name: stop, in: query, description: Also end the jobs and programs of its account, schema: *flag}
      responses:
        "200":
          description: What was ended or still runs, and which nodes did not answer
          content: {application/json: {schema: {type: object, properties: {warnings: {type: array, items: {type: string}}}}}}
        default: *error
  /v1/link:
    delete:
      summary: End the dashboard link whose token this request has
      responses:
        "200": {description: It is revoked, content: {application/json: {schema: {type: object}}}}
        default: *error
  /v1/capacity:
    get:
      summary: The nodes' capacity, reservations and labels
      responses: {"200": *capacity, default: *error}
  /v1/plan:
    post:
      summary: Where a job would start; nothing is submitted
      parameters: [*directory]
      requestBody: *submission
      responses:
        "200": &placement
          {description: The reasons, content: {application/json: {schema: {$ref: "#/components/schemas/Placement"}}}}
        default: *error
  /v1/images:
    get:
      summary: List container images
      responses:
        "200":
          description: The images, by name
          content:
            application/json:
              schema:
                type: array
                items:
                  type: object
                  properties:
                    name: {type: string, nullable: true, description: "Null: it was removed, and is kept for a job"}
                    hash: {type: string}
                    bytes: {type: integer}
                    added_s: {type: integer, description: Unix time}
                    own: {type: boolean, description: "The caller's account has added it"}
        default: *error
  /v1/jobs:
    get:
      summary: List jobs, with those of the history
      parameters:
        - {name: state, in: query, description: "A state, `active` or `finished`", schema: {type: string}}
        - {name: name, in: query, description: A shell pattern, schema: {type: string}}
        - {name: owner, in: query, schema: {type: string}}
        - {name: text, in: query, description: A part of the name or the command, schema: {type: string}}
        - {name: since, in: query, description: Unix time; leaves out the jobs that finished earlier, schema: {type: integer}}
        - {name: last, in: query, description: Only this many with the highest ids, schema: {type: integer}}
      responses:
        "200": &jobs
          description: The jobs
          content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Job"}}}}
        "206": {<<: *jobs, description: The history cannot be read}
        default: *error
    post:
      summary: Submit a job, which runs with the token's role
      parameters: [*directory]
      requestBody: *submission
      responses: {"201": *one_job, default: *error}
  /v1/jobs/{job}:
    get:
      summary: A job and its tasks
      parameters: [*job]
      responses: {"200": *one_job, "206": {<<: *one_job, description: Ranks are missing}, default: *error}
    put:
      summary: Replace all of a job's options; for a service, this begins a rolling update
      parameters: [*job, *directory]
      requestBody: *submission
      responses: {"200": *one_job, default: *error}
    delete:
      summary: Remove a finished job with its history and logs
      parameters: [*job]
      responses: {"200": *one_job, default: *error}
  /v1/jobs/{job}/update:
    post:
      summary: Change some of a job's options; for a service, this begins a rolling update
      parameters: [*job, *directory]
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, description: Fields of a Submission}}}
      responses: {"200": *one_job, default: *error}
  /v1/jobs/{job}/restart:
    post:
      summary: Begin to replace a service's tasks one by one
      parameters: [*job]
      responses: {"200": *one_job, default: *error}
  /v1/jobs/{job}/retry:
    post:
      summary: Queue the failed ranks again
      parameters: [*job]
      responses: {"200": *one_job, default: *error}
  /v1/jobs/{job}/move:
    post:
      summary: Ask a task of a movable job to move; the job's `moves` show the outcome
      parameters:
        - *job
        - {name: node, in: query, required: true, schema: {type: string}}
        - {name: rank, in: query, description: Needed for a job of several tasks, schema: {type: integer}}
        - &reset {name: force, in: query, description: Reset its TCP connections, schema: *flag}
      responses: {"200": *one_job, default: *error}
  /v1/jobs/{job}/suspend:
    post:
      summary: Ask the tasks of a movable job to wait in /data
      parameters: [*job, *reset]
      responses: {"200": *one_job, default: *error}
  /v1/jobs/{job}/resume:
    post:
      summary: Continue a suspended job
      parameters: [*job]
      responses: {"200": *one_job, default: *error}
  /v1/jobs/{job}/attempts:
    get:
      summary: The attempts that have ended
      parameters: [*job, &rank {name: rank, in: query, schema: {type: integer}}]
      responses:
        "200": &attempts
          description: The attempts
          content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Attempt"}}}}
        "206": {<<: *attempts, description: Some are missing}
        default: *error
  /v1/jobs/{job}/samples:
    get:
      summary: The CPU and memory use of one task over time; by default, of rank 0
      parameters: [*job, *rank]
      responses:
        "200":
          description: What the task has asked for (0 without a limit), and its samples, if any are kept
          content:
            application/json:
              schema:
                type: object
                properties:
                  rank: {type: integer}
                  node_name: {type: string}
                  millicores: {type: integer}
                  memory_bytes: {type: integer}
                  samples:
                    type: array
                    items:
                      type: object
                      properties:
                        elapsed_ms: {type: integer, description: The end of its interval}
                        millicores: {type: integer, description: The mean in the interval}
                        memory_bytes: {type: integer, description: The maximum in the interval}
        default: *error
  /v1/jobs/{job}/logs:
    get:
      summary: The output of a job or of one task, with that in its output files
      description: >
        A response of more than 256 KiB, or one that follows, is streamed. If output is then missing, the connection is
        closed before the last chunk.
      parameters:
        - *job
        - *rank
        - {name: all, in: query, description: Include earlier attempts, schema: *flag}
        - {name: label, in: query, description: Start each line with its rank, schema: *flag}
        - {name: json, in: query, description: One JSON object per line, schema: *flag}
        - {name: follow, in: query, description: Continue until the job has finished, schema: *flag}
        - {name: stdout, in: query, description: Only standard output, schema: *flag}
        - {name: stderr, in: query, description: Only standard error, schema: *flag}
        - {name: tail_bytes, in: query, description: Only about this much from the end of each attempt, schema: {type: integer}}
      responses:
        "200": &log
          description: The output
          content: {text/plain: {schema: {type: string}}, application/x-ndjson: {schema: {type: string}}}
        "206":
          <<: *log
          description: Part of the output is missing
          headers:
            Shoal-Missing: {description: The first cause, schema: {type: string}}
            Content-Range: {description: "`bytes 0-LAST/*`, or `bytes */0` for an empty body", schema: {type: string}}
        default: *error
  /v1/jobs/{job}/why:
    get:
      summary: Why a job's tasks are, or are not, on each node, and why they have failed
      parameters: [*job]
      responses: {"200": *placement, default: *error}
  /v1/jobs/{job}/wait:
    get:
      summary: The job, once it has finished or the time has passed
      parameters: [*job, {name: wait_ms, in: query, schema: {type: integer, maximum: 60000, default: 30000}}]
      responses: {"200": *one_job, default: *error}
  /v1/jobs/{job}/stop:
    post:
      summary: Stop a job or one rank, without waiting for the tasks
      parameters: [*job, *rank]
      responses: {"200": *one_job, default: *error}
  /v1/jobs/{job}/hold:
    post:
      summary: Start no more of a job's tasks
      parameters: [*job]
      responses: {"200": *one_job, default: *error}
  /v1/jobs/{job}/release:
    post:
      summary: End a hold
      parameters: [*job]
      responses: {"200": *one_job, default: *error}
  /v1/jobs/{job}/requeue:
    post:
      summary: Stop the running tasks, or one rank, and queue them again
      parameters: [*job, *rank]
      responses: {"200": *one_job, default: *error}
  /v1/jobs/{job}/signal:
    post:
      summary: Send a signal to the running tasks, or to one rank
      parameters:
        - *job
        - {name: signal, in: query, required: true, schema: {type: string, example: USR1}}
        - *rank
        - {name: to, in: query, description: The processes of a task, schema: {type: string, enum: [all, first, children]}}
      responses: {"200": *one_job, default: *error}
  /v1/jobs/{job}/exec:
    post:
      summary: Run a command in a running task, with no input. The status is 125 if the task cannot be entered
      parameters: [*job, *rank]
      requestBody: *command_body
      responses: {"200": *output, default: *error}
  /v1/jobs/{job}/scale:
    post:
      summary: Change the number of tasks
      parameters: [*job, {name: count, in: query, required: true, schema: {type: integer}}]
      responses: {"200": *one_job, default: *error}
  /v1/partitions:
    get:
      summary: The partitions
      responses:
        "200": &partitions
          description: All partitions
          content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Partition"}}}}
        default: *error
  /v1/partitions/{name}:
    post:
      summary: Add or change a partition, with the settings of `job partition`
      parameters: [&policy_name {name: name, in: path, required: true, schema: {type: string}}]
      requestBody: &settings
        required: true
        content: {application/json: {schema: {type: object, additionalProperties: {type: string}}}}
      responses: {"200": *partitions, default: *error}
    delete:
      summary: Remove a partition that has no unfinished jobs
      parameters: [*policy_name]
      responses: {"200": *partitions, default: *error}
  /v1/licenses:
    get:
      summary: The licenses
      responses:
        "200": &licenses
          description: All licenses
          content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/License"}}}}
        default: *error
  /v1/licenses/{name}:
    post:
      summary: Add or change a license, with the settings of `job license`
      parameters: [*policy_name]
      requestBody: *settings
      responses: {"200": *licenses, default: *error}
    delete:
      summary: Remove a license
      parameters: [*policy_name]
      responses: {"200": *licenses, default: *error}
  /v1/windows:
    get:
      summary: The maintenance windows
      responses:
        "200": &windows
          description: All maintenance windows
          content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Window"}}}}
        default: *error
  /v1/windows/{name}:
    post:
      summary: Add or change a maintenance window, with the settings of `job window`
      parameters: [*policy_name]
      requestBody: *settings
      responses: {"200": *windows, default: *error}
    delete:
      summary: Remove a maintenance window
      parameters: [*policy_name]
      responses: {"200": *windows, default: *error}
  /v1/limits:
    get:
      summary: The limits and the present use of each owner
      responses:
        "200": &owners
          description: All owners
          content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Owner"}}}}
        default: *error
  /v1/limits/{name}:
    post:
      summary: Change the limits of an owner or of `default`, with the settings of `job limit`
      parameters: [*policy_name]
      requestBody: *settings
      responses: {"200": *owners, default: *error}
  /v1/usage:
    get:
      summary: Each owner's use, with its finished jobs
      parameters: [{name: since, in: query, description: Unix time; leaves out the jobs that finished earlier, schema: {type: integer}}]
      responses: {"200": *owners, default: *error}
  /v1/keys:
    get:
      summary: List keys in byte order
      parameters:
        - *prefix
        - {name: after, in: query, description: The last key of the previous page, schema: {type: string}}
        - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 1000, default: 1000}}
      responses:
        "200":
          description: One page
          content:
            application/json:
              schema:
                type: object
                required: [keys, more]
                properties: {keys: {type: array, items: {$ref: "#/components/schemas/Key"}}, more: {type: boolean}}
        default: *error
  /v1/keys/{key}:
    parameters:
      - {name: key, in: path, required: true, description: May contain slashes, schema: {type: string, maxLength: 255}}
    get:
      summary: Read a key (linearizable)
      parameters: [*if_match, *if_none_match]
      responses: {"200": *key, "304": *not_modified, default: *error}
    put:
      summary: Set a key to the request body
      description: With a lock and fence, the names and the value together must fit into a transaction of 3,800 bytes.
      parameters: [*if_revision, *lock, *fence, *if_match, *if_none_match]
      requestBody: {content: {application/octet-stream: {schema: {type: string, format: binary, maxLength: 65536}}}}
      responses: {"200": *key, default: *error}
    delete:
      summary: Delete a key
      parameters: [*if_revision, *lock, *fence, *if_match, *if_none_match]
      responses: {"200": *key, default: *error}
  /v1/watch:
    get:
      summary: Wait for changes to keys
      description: >
        Pass the response's revision and part to the next request, on any node, to get every change once and in order.
        A change omits a value that is too long to fit; read the key then.
      parameters:
        - *prefix
        - {name: revision, in: query, description: The first revision to report; the default is now, schema: {type: integer}}
        - {name: part, in: query, schema: {type: integer}}
        - {name: wait_ms, in: query, schema: {type: integer, minimum: 100, maximum: 60000, default: 30000}}
      responses:
        "200":
          description: The changes; none if the wait ended first
          content:
            application/json:
              schema:
                type: object
                required: [changes, revision, part]
                properties:
                  changes: {type: array, items: {$ref: "#/components/schemas/Key"}}
                  revision: {type: integer}
                  part: {type: integer}
        default: *error
  /v1/locks:
    get:
      summary: List locks with their holders and waiters
      responses:
        "200":
          description: The locks
          content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Lock"}}}}
        default: *error
  /v1/locks/{name}:
    post:
      summary: Take a lock with a lease
      description: Nobody else gets the lock for ttl_ms after the client sent its last successful acquire or renew request.
      parameters:
        - {name: name, in: path, required: true, schema: {type: string, maxLength: 255}}
        - {name: ttl_ms, in: query, schema: {type: integer, minimum: 1000, maximum: 60000, default: 15000}}
        - {name: wait_ms, in: query, description: How long to queue, schema: {type: integer, maximum: 60000, default: 0}}
        - {name: shared, in: query, schema: *flag}
      responses: {"200": *lease, default: *error}
  /v1/leases/{lease}:
    parameters:
      - {name: lease, in: path, required: true, schema: {type: string}}
    put:
      summary: Renew a lease, on any node
      responses: {"200": *lease, default: *error}
    delete:
      summary: Release the lock, on any node
      responses: {"200": *done, default: *error}
  /v1/fs:
    get:
      summary: The state of the cluster file system, as `fs status --json` prints it
      responses:
        "200": {description: The state, content: {application/json: {schema: {$ref: "#/components/schemas/Storage"}}}}
        default: *error
  /v1/disks:
    get:
      summary: The health of the disks of all nodes that answer, read once a minute
      parameters: [*nodes]
      responses:
        "200": {description: The disks, content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Disk"}}}}}
        default: *error
  /v1/fs/usage:
    get:
      summary: The usage and quotas of each owner in /data, as `fs usage --json` prints them
      responses:
        "200": {description: The owners, content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Space"}}}}}
        default: *error
  /v1/fs/group-usage:
    get:
      summary: The usage and quotas of each group in /data, as `fs usage --groups --json` prints them
      responses:
        "200":
          description: The groups
          content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/GroupSpace"}}}}
        default: *error
  /v1/files/{path}:
    parameters:
      - {name: path, in: path, required: true, description: A path on the node, example: data/input.csv, schema: {type: string}}
    get:
      summary: Download a file, or list a directory
      parameters:
        - {name: offset, in: query, description: The first byte to send, schema: {type: integer}}
        - {name: Range, in: header, description: One range of bytes, schema: {type: string, example: bytes=1000-}}
        - {name: If-Range, in: header, description: The whole file is sent unless it has this ETag or date, schema: {type: string}}
        - {name: If-Modified-Since, in: header, schema: {type: string}}
        - *if_match
        - *if_none_match
        - *if_unmodified_since
      responses:
        "200":
          description: The file's bytes, or the directory's entries
          content:
            application/octet-stream: {schema: {type: string, format: binary}}
            application/json: {schema: {type: array, items: {$ref: "#/components/schemas/File"}}}
        "206":
          description: The bytes that Content-Range names
          content: {application/octet-stream: {schema: {type: string, format: binary}}}
        "304": *not_modified
        default: *error
    put:
      summary: Upload a file of any size
      description: The file is replaced in one step, once the upload is complete and durable. A failure changes nothing.
      parameters: [*mode, *if_match, *if_none_match, *if_unmodified_since]
      requestBody: {content: {application/octet-stream: {schema: {type: string, format: binary}}}}
      responses: {"200": *file, "201": *file, default: *error}
    post:
      summary: Create a directory and its missing parents
      parameters: [*mode, *if_match, *if_none_match, *if_unmodified_since]
      responses: {"200": *file, default: *error}
    patch:
      summary: Change the group or the mode of a file or directory
      parameters:
        - {name: group, in: query, description: The name of a group or an account, schema: {type: string}}
        - {name: mode, in: query, description: Octal, schema: {type: string}}
        - *if_match
        - *if_none_match
        - *if_unmodified_since
      responses: {"200": *file, default: *error}
    delete:
      summary: Remove a file or an empty directory
      parameters: [*if_match, *if_none_match, *if_unmodified_since]
      responses: {"200": *file, default: *error}
