openapi: 3.1.0
info:
  title: FrameDB
  version: v1
  license: {name: Apache-2.0, identifier: Apache-2.0}
  description: |
    Every agent serves the whole API, on TCP (port 5000) and on its unix socket.

    Paths under /v1 are the resource API. The others are the first FrameDB's: a success there is an envelope,
    {"success": true, "result": ...}, with status 200. A failure is the same everywhere: {"success": false, "code", "message"},
    with "field" when one field is at fault, and the status that goes with the code. `code` is stable, `message` is for people.

    A refused request changes nothing. /v1 refuses unknown fields and fields that stand twice; the first FrameDB's paths
    ignore the former and take the last of the latter. Bodies are at most 1 MiB and nest at most 32 levels; frames are at most 64 MiB.

    A 429, 503 or 507 with Retry-After may be tried again, after 503 also at another agent. After `outcome_unknown` repeat the
    request with the same Idempotency-Key: it is applied once, within ten minutes.

    Where agents have API tokens (api_tokens_file), all but /healthz, /readyz, /metrics and /openapi.json ask for one: a reader's
    for what changes nothing, a writer's also for data (frames, their counts and leases, objects), an admin's for all else. Without
    one, or with an unknown one, the answer is 401 `unauthorized`; 403 `forbidden` names the role that is needed.

    A browser has to call the agent by an IP address, as localhost, by the name of its node or of a Kubernetes service; a page
    of another origin may not change anything. A list that is longer than 64 KiB comes without a Content-Length.
servers:
- {url: 'http://127.0.0.1:5000', description: the agent of this machine}
security: [{}, {token: []}]
tags:
- {name: clusters, description: in-memory FrameDB clusters}
- {name: instances, description: FrameDB IDs and how to reach them}
- {name: storage, description: persistent FrameDBs}
- {name: ingestions, description: how frames of sources are taken in}
- {name: ingest, description: frames on their way in}
- {name: sources, description: which source writes where}
- {name: frames, description: frames through the agent; fast readers and writers go to Redis directly}
- {name: objects, description: 'objects by key in any FrameDB, in memory or persistent; programs that can reach Redis or the database go there directly'}
- {name: backups, description: 'copies of the objects of a FrameDB in S3-compatible storage'}
- {name: nodes}
- {name: agent}
- {name: first, description: "the first FrameDB's endpoints"}

paths:
  # The first FrameDB's endpoints.
  /cluster/createCluster:
    post:
      operationId: seedCreateCluster
      tags: [first]
      summary: Create a cluster and wait until it is ready
      description: When the wait ends first, the answer is a success with the state `creating`, which goes on.
      parameters: [{$ref: '#/components/parameters/wait'}, {$ref: '#/components/parameters/key'}]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [clusterName, nodeTag, replicas, enableMetrics, quorum]
              properties:
                clusterName: {$ref: '#/components/schemas/ClusterName'}
                nodeTag: {$ref: '#/components/schemas/NodeTag'}
                replicas: {$ref: '#/components/schemas/Replicas'}
                enableMetrics: {type: boolean}
                quorum: {$ref: '#/components/schemas/Quorum'}
            example: {clusterName: cluster-alpha, nodeTag: node-1, replicas: 3, enableMetrics: true, quorum: 2}
      responses: {'200': {$ref: '#/components/responses/SeedCluster'}, default: {$ref: '#/components/responses/Failure'}}
  /cluster/removeCluster:
    post:
      operationId: seedRemoveCluster
      tags: [first]
      summary: Remove a cluster; its sources move to the least loaded one on its node tag
      parameters: [{$ref: '#/components/parameters/wait'}, {$ref: '#/components/parameters/key'}]
      requestBody: {$ref: '#/components/requestBodies/SeedClusterName'}
      responses:
        '200':
          description: what became of it
          content:
            application/json:
              schema:
                type: object
                required: [success, result]
                properties:
                  success: {const: true}
                  result:
                    type: object
                    required: [_id, state, moved, unmapped]
                    properties:
                      _id: {$ref: '#/components/schemas/ClusterName'}
                      state: {enum: [removed, removing]}
                      moved: &mappings {type: array, items: {$ref: '#/components/schemas/Mapping'}}
                      unmapped: *mappings
        default: &failure {$ref: '#/components/responses/Failure'}
  /cluster/getClusterInfo:
    post:
      operationId: seedGetClusterInfo
      tags: [first]
      summary: Describe a cluster
      requestBody: {$ref: '#/components/requestBodies/SeedClusterName'}
      responses: {'200': {$ref: '#/components/responses/SeedCluster'}, default: *failure}
  /cluster/synchronize:
    post:
      operationId: seedSynchronize
      tags: [first]
      summary: List the clusters that are found in the deployment; with true also bring the stored state in line
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, required: [synchronize], properties: {synchronize: {type: boolean}}}}}
      responses:
        '200':
          description: names
          content:
            application/json:
              schema:
                type: object
                required: [success, result]
                properties: {success: {const: true}, result: {type: array, items: {$ref: '#/components/schemas/ClusterName'}}}
        default: *failure
  /cluster/synchronizeCluster:
    post:
      operationId: seedSynchronizeCluster
      tags: [first]
      summary: Bring the stored state of one cluster in line with what runs
      requestBody: {$ref: '#/components/requestBodies/SeedClusterName'}
      responses: {'200': {$ref: '#/components/responses/SeedCluster'}, default: *failure}
  /cluster/createClusters:
    post:
      operationId: seedCreateClusters
      tags: [first]
      summary: Create clusters <clusterPrefix>-<startIndex + i>, all or none
      parameters: [{$ref: '#/components/parameters/wait'}, {$ref: '#/components/parameters/key'}]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [clusterPrefix, startIndex, nClusters, nodeTag, replicas, enableMetrics, quorum]
              properties:
                clusterPrefix: {type: string}
                startIndex: {type: integer, minimum: 0, maximum: 1000000000}
                nClusters: {type: integer, minimum: 1, maximum: 1000}
                nodeTag: {$ref: '#/components/schemas/NodeTag'}
                replicas: {$ref: '#/components/schemas/Replicas'}
                enableMetrics: {type: boolean}
                quorum: {$ref: '#/components/schemas/Quorum'}
      responses:
        '200':
          description: the clusters
          content:
            application/json:
              schema:
                type: object
                required: [success, result]
                properties: {success: {const: true}, result: {type: array, items: {$ref: '#/components/schemas/SeedClusterInfo'}}}
        default: *failure
  /cluster/removeClusters:
    post:
      operationId: seedRemoveClusters
      tags: [first]
      summary: Remove clusters; one failure does not stop the rest
      parameters: [{$ref: '#/components/parameters/wait'}, {$ref: '#/components/parameters/key'}]
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, required: [clusterList], properties: {clusterList: {type: array, maxItems: 1000, items: {type: string}}}}}}
      responses:
        '200':
          description: how many were removed, and which were not
          content:
            application/json:
              schema:
                type: object
                required: [success, result]
                properties:
                  success: {const: true}
                  result:
                    type: object
                    required: [nClustersRemoved, failedRemovals, errors]
                    properties:
                      nClustersRemoved: {type: integer}
                      failedRemovals: {type: array, items: {type: string}}
                      errors: {type: object, additionalProperties: {$ref: '#/components/schemas/Error'}, description: 'why, by name'}
        default: *failure
  /replication/createReplication:
    post:
      operationId: seedCreateReplication
      tags: [first]
      summary: Scale a cluster; to the present number is a success that says so
      parameters: [{$ref: '#/components/parameters/wait'}, {$ref: '#/components/parameters/key'}]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [clusterId, replicas]
              properties: {clusterId: {$ref: '#/components/schemas/ClusterName'}, replicas: {$ref: '#/components/schemas/Replicas'}}
      responses:
        '200':
          description: the cluster, and whether anything was to do
          content:
            application/json:
              schema:
                type: object
                required: [success, result]
                properties:
                  success: {const: true}
                  result:
                    type: object
                    required: [_id, node_tag, svc_name, svc_host, metrics_svc, namespace, master_port, sentinel_port, metrics_port, clusterPods, state, changed, message]
                    properties:
                      <<: &seedClusterInfo
                        _id: {$ref: '#/components/schemas/ClusterName'}
                        node_tag: {$ref: '#/components/schemas/NodeTag'}
                        svc_name: {type: string}
                        svc_host: {type: string, description: where a Sentinel answers; empty until one runs}
                        metrics_svc: {type: string, description: empty without metrics}
                        namespace: {type: string}
                        master_port: {$ref: '#/components/schemas/Port'}
                        sentinel_port: {$ref: '#/components/schemas/Port'}
                        metrics_port: {$ref: '#/components/schemas/Port'}
                        clusterPods: {type: array, items: {$ref: '#/components/schemas/FrameDBID'}}
                        state: {$ref: '#/components/schemas/Phase'}
                        reason: {type: string}
                        replicas: {type: integer}
                        quorum: {type: integer}
                        readyMembers: {type: integer}
                      changed: {type: boolean}
                      message: {type: string}
        default: *failure
  /discovery/getMaster:
    post:
      operationId: seedGetMaster
      tags: [first]
      summary: The master, as Sentinel says now, of the cluster of a FrameDB ID
      requestBody: {$ref: '#/components/requestBodies/SeedFrameDBID'}
      responses: {'200': {$ref: '#/components/responses/SeedMaster'}, default: *failure}
  /discovery/getSlaves:
    post:
      operationId: seedGetSlaves
      tags: [first]
      summary: The replicas, as Sentinel says now
      requestBody: {$ref: '#/components/requestBodies/SeedFrameDBID'}
      responses:
        '200':
          description: replicas
          content:
            application/json:
              schema:
                type: object
                required: [success, result]
                properties: {success: {const: true}, result: {type: array, items: {$ref: '#/components/schemas/SeedSlave'}}}
        default: *failure
  /discovery/getClusterInfo:
    post:
      operationId: seedGetTopology
      tags: [first]
      summary: Master and replicas, as Sentinel says now
      requestBody: {$ref: '#/components/requestBodies/SeedFrameDBID'}
      responses:
        '200':
          description: topology
          content:
            application/json:
              schema:
                type: object
                required: [success, result]
                properties:
                  success: {const: true}
                  result:
                    type: object
                    required: [clusterInfo]
                    properties:
                      clusterInfo:
                        type: object
                        required: [master, slaves, masterName]
                        properties:
                          master: {$ref: '#/components/schemas/SeedMaster'}
                          slaves: {type: array, items: {$ref: '#/components/schemas/SeedSlave'}}
                          masterName: {const: mymaster}
        default: *failure
  /discovery/getClusterMaster:
    post:
      operationId: seedGetClusterMaster
      tags: [first]
      summary: The master, as Sentinel says now, of a cluster
      requestBody: {$ref: '#/components/requestBodies/SeedClusterName'}
      responses: {'200': {$ref: '#/components/responses/SeedMaster'}, default: *failure}
  /routing/getMapping:
    post:
      operationId: seedGetMapping
      tags: [first]
      summary: Where a source writes to
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, required: [sourceId], properties: {sourceId: {$ref: '#/components/schemas/SourceID'}}}}}
      responses: {'200': {$ref: '#/components/responses/SeedMapping'}, default: *failure}
  /routing/createMapping:
    post:
      operationId: seedCreateMapping
      tags: [first]
      summary: Map a source to the least loaded cluster on a node tag; a pair that is mapped is refused
      parameters: [{$ref: '#/components/parameters/key'}]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [sourceId, nodeTag]
              properties: &sourceTagMetadata
                sourceId: {$ref: '#/components/schemas/SourceID'}
                nodeTag: {$ref: '#/components/schemas/NodeTag'}
                metadata: {$ref: '#/components/schemas/Metadata'}
      responses: {'200': {$ref: '#/components/responses/SeedMapping'}, default: *failure}
  /routing/removeMapping:
    post:
      operationId: seedRemoveMapping
      tags: [first]
      summary: Remove a mapping
      parameters: [{$ref: '#/components/parameters/key'}]
      requestBody: &sourceAndTag
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [sourceId, nodeTag]
              properties: {sourceId: {$ref: '#/components/schemas/SourceID'}, nodeTag: {$ref: '#/components/schemas/NodeTag'}}
      responses: {'200': {$ref: '#/components/responses/SeedMapping'}, default: *failure}
  /routing/updateMapping:
    post:
      operationId: seedUpdateMapping
      tags: [first]
      summary: Ask Sentinel again who the master of a mapping's cluster is
      requestBody: *sourceAndTag
      responses: {'200': {$ref: '#/components/responses/SeedMapping'}, default: *failure}
  /routing/getSourcesByInstance:
    post:
      operationId: seedGetSourcesByInstance
      tags: [first]
      summary: The sources that write to a cluster
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, required: [framedb], properties: {framedb: {$ref: '#/components/schemas/FrameDBID'}}}}}
      responses: {'200': {$ref: '#/components/responses/SeedInstance'}, default: *failure}
  /routing/getSourcesByNode:
    post:
      operationId: seedGetSourcesByNode
      tags: [first]
      summary: The sources that write to each cluster on a node tag
      requestBody: {$ref: '#/components/requestBodies/SeedNodeTag'}
      responses: {'200': {$ref: '#/components/responses/SeedNodeSources'}, default: *failure}
  /routing/reassignInstance:
    post:
      operationId: seedReassignInstance
      tags: [first]
      summary: Move all sources of a cluster to the least loaded others on its tag
      parameters: [{$ref: '#/components/parameters/key'}]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [nodeTag, framedb]
              properties: {nodeTag: {$ref: '#/components/schemas/NodeTag'}, framedb: {$ref: '#/components/schemas/FrameDBID'}}
      responses: {'200': {$ref: '#/components/responses/SeedNodeSources'}, default: *failure}
  /routing/reassignSource:
    post: &reassignSource
      operationId: seedReassignSource
      tags: [first]
      summary: Point a mapping at another cluster on its tag
      parameters: [{$ref: '#/components/parameters/key'}]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [sourceId, nodeTag, framedb]
              properties:
                sourceId: {$ref: '#/components/schemas/SourceID'}
                nodeTag: {$ref: '#/components/schemas/NodeTag'}
                framedb: {$ref: '#/components/schemas/FrameDBID'}
      responses: {'200': {$ref: '#/components/responses/SeedMapping'}, default: *failure}
  /routing/ressignSource:
    post:
      <<: *reassignSource
      operationId: seedRessignSource
      summary: The old spelling of reassignSource
  /backpressure/enable:
    post:
      operationId: seedBackpressureEnable
      tags: [first]
      summary: Tell a source's writers to wait, on one node tag or everywhere
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [sourceId], properties: {sourceId: {$ref: '#/components/schemas/SourceID'}, nodeTag: {$ref: '#/components/schemas/NodeTag'}}}}}}
      responses: {'200': {$ref: '#/components/responses/SeedPressure'}, default: *failure}
  /backpressure/disable:
    post:
      operationId: seedBackpressureDisable
      tags: [first]
      summary: Tell a source's writers to go on
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [sourceId], properties: {sourceId: {$ref: '#/components/schemas/SourceID'}, nodeTag: {$ref: '#/components/schemas/NodeTag'}}}}}}
      responses: {'200': {$ref: '#/components/responses/SeedPressure'}, default: *failure}
  /backpressure/nodeEnable:
    post:
      operationId: seedBackpressureNodeEnable
      tags: [first]
      summary: Tell the writers of all sources on a node tag to wait
      requestBody: {$ref: '#/components/requestBodies/SeedNodeTag'}
      responses: {'200': {$ref: '#/components/responses/SeedPressure'}, default: *failure}
  /backpressure/nodeDisable:
    post:
      operationId: seedBackpressureNodeDisable
      tags: [first]
      summary: Tell them to go on
      requestBody: {$ref: '#/components/requestBodies/SeedNodeTag'}
      responses: {'200': {$ref: '#/components/responses/SeedPressure'}, default: *failure}
  /backpressure/instanceEnable:
    post:
      operationId: seedBackpressureInstanceEnable
      tags: [first]
      summary: Tell the writers of all sources of a cluster to wait
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [framedb], properties: {framedb: {$ref: '#/components/schemas/FrameDBID'}}}}}}
      responses: {'200': {$ref: '#/components/responses/SeedPressure'}, default: *failure}
  /backpressure/instanceDisable:
    post:
      operationId: seedBackpressureInstanceDisable
      tags: [first]
      summary: Tell them to go on
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [framedb], properties: {framedb: {$ref: '#/components/schemas/FrameDBID'}}}}}}
      responses: {'200': {$ref: '#/components/responses/SeedPressure'}, default: *failure}
  /routing/getLeastAssignedInstance:
    post:
      operationId: seedGetLeastAssignedInstance
      tags: [first]
      summary: The cluster on a tag with the fewest sources
      requestBody: {$ref: '#/components/requestBodies/SeedNodeTag'}
      responses: {'200': {$ref: '#/components/responses/SeedInstance'}, default: *failure}
  /routing/getMaxAssignedInstance:
    post:
      operationId: seedGetMaxAssignedInstance
      tags: [first]
      summary: The cluster on a tag with the most sources
      requestBody: {$ref: '#/components/requestBodies/SeedNodeTag'}
      responses: {'200': {$ref: '#/components/responses/SeedInstance'}, default: *failure}
  /routing/updateMetadata:
    post:
      operationId: seedUpdateMetadata
      tags: [first]
      summary: Replace a mapping's metadata
      parameters: [{$ref: '#/components/parameters/key'}]
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, required: [sourceId, nodeTag, metadata], properties: *sourceTagMetadata}}}
      responses: {'200': {$ref: '#/components/responses/SeedMapping'}, default: *failure}
  /routing/getMappingMetadata:
    post:
      operationId: seedGetMappingMetadata
      tags: [first]
      summary: A mapping's metadata
      requestBody: *sourceAndTag
      responses:
        '200':
          description: metadata
          content:
            application/json:
              schema:
                type: object
                required: [success, result]
                properties: {success: {const: true}, result: {$ref: '#/components/schemas/Metadata'}}
        default: *failure
  /nodes/getNodes:
    get:
      operationId: seedGetNodes
      tags: [first]
      summary: All nodes
      responses:
        '200':
          description: nodes
          content:
            application/json:
              schema:
                type: object
                required: [success, result]
                properties: {success: {const: true}, result: {type: array, items: {$ref: '#/components/schemas/SeedNode'}}}
        default: *failure
  /nodes/labelFramedbNode:
    post:
      operationId: seedLabelNode
      tags: [first]
      summary: Label a node with a node tag
      parameters: [{$ref: '#/components/parameters/key'}]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [nodeName, framedbName]
              properties: {nodeName: {$ref: '#/components/schemas/NodeName'}, framedbName: {$ref: '#/components/schemas/NodeTag'}}
      responses: {'200': {$ref: '#/components/responses/SeedNode'}, default: *failure}
  /nodes/unlabelFramedbNode:
    post:
      operationId: seedUnlabelNode
      tags: [first]
      summary: Remove a node's label
      parameters: [{$ref: '#/components/parameters/key'}]
      requestBody: {$ref: '#/components/requestBodies/SeedNodeName'}
      responses: {'200': {$ref: '#/components/responses/SeedNode'}, default: *failure}
  /nodes/getFramedbPods:
    post:
      operationId: seedGetPods
      tags: [first]
      summary: The members that run on a node
      requestBody: {$ref: '#/components/requestBodies/SeedNodeName'}
      responses:
        '200':
          description: members
          content:
            application/json:
              schema:
                type: object
                required: [success, result]
                properties:
                  success: {const: true}
                  result:
                    type: array
                    items: {type: object, required: [pod_name, ip], properties: {pod_name: {$ref: '#/components/schemas/FrameDBID'}, ip: {type: string}}}
        default: *failure
  /nodes/getFramedbNodes:
    post:
      operationId: seedGetFramedbNodes
      tags: [first]
      summary: The clusters on a node tag and how to reach them
      requestBody: {$ref: '#/components/requestBodies/SeedNodeTag'}
      responses:
        '200':
          description: clusters
          content:
            application/json:
              schema:
                type: object
                required: [success, result]
                properties:
                  success: {const: true}
                  result:
                    type: array
                    items:
                      type: object
                      required: [clusterName, svcName, svcIp, sentinelPort, masterPort]
                      properties:
                        clusterName: {$ref: '#/components/schemas/ClusterName'}
                        svcName: {type: string}
                        svcIp: {type: string}
                        sentinelPort: {$ref: '#/components/schemas/Port'}
                        masterPort: {$ref: '#/components/schemas/Port'}
        default: *failure

  /framedb/instances:
    get:
      operationId: seedListMemory
      tags: [first]
      summary: All FrameDBs in memory, each a cluster with its members, as last known
      responses:
        '200':
          description: FrameDBs in memory
          content:
            application/json:
              schema:
                type: object
                required: [success, result]
                properties: {success: {const: true}, result: {type: array, items: {$ref: '#/components/schemas/SeedMemory'}}, data: {type: array, description: the same as result}}
        default: *failure
    post:
      operationId: seedCreateMemory
      tags: [first]
      summary: Create a FrameDB in memory, of one member, and wait until it is ready
      description: |
        It is a cluster that has the ID for its name. One of node_id, node_selector and node_tag (also nodeTag) has to be there;
        node_selector counts first, then the tag.
      parameters: [{$ref: '#/components/parameters/wait'}, {$ref: '#/components/parameters/key'}]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [framedb_id]
              properties:
                framedb_id: {$ref: '#/components/schemas/ClusterName'}
                <<: &seedPlace
                  node_selector: {description: 'a node tag, or {"framedb": node tag}', anyOf: [{$ref: '#/components/schemas/NodeTag'}, {type: object, required: [framedb], properties: {framedb: {$ref: '#/components/schemas/NodeTag'}}}]}
                  node_tag: {$ref: '#/components/schemas/NodeTag'}
                  nodeTag: {$ref: '#/components/schemas/NodeTag'}
                  node_id: {type: string, description: 'the name of a node, whose tag that the fewest nodes carry is taken, or else a node tag'}
                metadata: {type: object, additionalProperties: true, description: kept beside it and given back; at most 4 KiB}
                redis_config: &redisConfig {type: [object, array], additionalProperties: {type: [string, number, boolean]}, items: {type: string}, description: 'maxmemory, maxmemory-policy, appendonly, and what `settings` of a cluster take; or lines as in redis.conf'}
            example: {framedb_id: hot, node_id: node-1, redis_config: {maxmemory: 2gb, maxmemory-policy: allkeys-lru}}
      responses: {'200': {$ref: '#/components/responses/SeedMemory'}, default: *failure}
  /framedb/instances/{framedb_id}:
    parameters: &framedbPath [{name: framedb_id, in: path, required: true, schema: {$ref: '#/components/schemas/FrameDBID'}}]
    get:
      operationId: seedGetMemory
      tags: [first]
      summary: One FrameDB in memory, by the name of its cluster or the ID of a member
      responses: {'200': {$ref: '#/components/responses/SeedMemory'}, default: *failure}
    delete:
      operationId: seedRemoveMemory
      tags: [first]
      summary: Remove a FrameDB in memory and wait until it is gone
      description: It takes the ID of a member where the cluster has no other.
      parameters: [{$ref: '#/components/parameters/wait'}, {$ref: '#/components/parameters/key'}]
      responses:
        '200':
          description: what became of it, and where its sources went
          content:
            application/json:
              schema:
                type: object
                required: [success, result]
                properties:
                  success: {const: true}
                  result:
                    type: object
                    required: [framedb_id, state, moved, unmapped]
                    properties: {framedb_id: {$ref: '#/components/schemas/FrameDBID'}, state: {enum: [removed, removing]}, moved: *mappings, unmapped: *mappings}
        default: *failure
  /framedb/instances/{framedb_id}/config:
    parameters: *framedbPath
    post:
      operationId: seedConfigMemory
      tags: [first]
      summary: Change parameters of Redis while it runs, in all members of the cluster
      description: The parameters stand in redis_config, in config, or as the fields of the body.
      parameters: [{$ref: '#/components/parameters/wait'}, {$ref: '#/components/parameters/key'}]
      requestBody: {required: true, content: {application/json: {schema: {type: object, properties: {redis_config: *redisConfig, config: *redisConfig, metadata: {type: object}}, additionalProperties: true}}}}
      responses: {'200': {$ref: '#/components/responses/SeedMemory'}, default: *failure}
  /framedb/instances/{framedb_id}/update:
    parameters: *framedbPath
    post:
      operationId: seedUpdateMemory
      tags: [first]
      summary: The same as config
      description: The parameters stand in redis_config, in config, or as the fields of the body.
      parameters: [{$ref: '#/components/parameters/wait'}, {$ref: '#/components/parameters/key'}]
      requestBody: {required: true, content: {application/json: {schema: {type: object, properties: {redis_config: *redisConfig, config: *redisConfig, metadata: {type: object}}, additionalProperties: true}}}}
      responses: {'200': {$ref: '#/components/responses/SeedMemory'}, default: *failure}
  /framedb/persistent-instances/{framedb_id}/update:
    parameters: *framedbPath
    post:
      operationId: seedUpdateStorage
      tags: [first]
      summary: Change parts of a persistent FrameDB and wait until that is done
      parameters: [{$ref: '#/components/parameters/wait'}, {$ref: '#/components/parameters/key'}]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties: &seedStorageParts
                storage_size: {$ref: '#/components/schemas/StorageSize'}
                storageSize: {$ref: '#/components/schemas/StorageSize'}
                replication: {description: 'how many TiKV keep the data, or how many of each kind', anyOf: [{type: integer, minimum: 1, maximum: 100}, {$ref: '#/components/schemas/StorageReplicas'}]}
                db_params: {$ref: '#/components/schemas/SeedStorageParameters'}
                dbParams: {$ref: '#/components/schemas/SeedStorageParameters'}
                parameters: {$ref: '#/components/schemas/SeedStorageParameters'}
                password: {$ref: '#/components/schemas/StoragePassword'}
      responses: {'200': {$ref: '#/components/responses/SeedStorage'}, default: *failure}
  /framedb/persistent-instances:
    get:
      operationId: seedListStorage
      tags: [first]
      summary: All persistent FrameDBs by ID
      responses:
        '200':
          description: persistent FrameDBs
          content:
            application/json:
              schema:
                type: object
                required: [success, result]
                properties: {success: {const: true}, result: {type: array, items: {$ref: '#/components/schemas/SeedStorage'}}, data: {type: array, description: the same as result}}
        default: *failure
    post:
      operationId: seedCreateStorage
      tags: [first]
      summary: Create a persistent FrameDB and wait until it is ready
      description: |
        One of node_selector, node_tag (also nodeTag) and node_id has to be there; the first of them that is counts. When the
        wait ends first, the answer is a success with the status `creating`, which goes on.
      parameters: [{$ref: '#/components/parameters/wait'}, {$ref: '#/components/parameters/key'}]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [framedb_id]
              properties:
                framedb_id: {$ref: '#/components/schemas/FrameDBID'}
                <<: [*seedPlace, *seedStorageParts]
            example: {framedb_id: archive, node_selector: node-1, storage_size: 10Gi, replication: 3, db_params: {tikv: {log: {level: warn}}}}
      responses: {'200': {$ref: '#/components/responses/SeedStorage'}, default: *failure}
  /framedb/persistent-instances/{framedb_id}:
    parameters: *framedbPath
    get:
      operationId: seedGetStorage
      tags: [first]
      summary: One persistent FrameDB
      responses: {'200': {$ref: '#/components/responses/SeedStorage'}, default: *failure}
    delete:
      operationId: seedRemoveStorage
      tags: [first]
      summary: Remove a persistent FrameDB with its data and wait until it is gone
      parameters: [{$ref: '#/components/parameters/wait'}, {$ref: '#/components/parameters/key'}]
      responses:
        '200':
          description: what became of it
          content:
            application/json:
              schema:
                type: object
                required: [success, result]
                properties:
                  success: {const: true}
                  result: {type: object, required: [framedb_id, state], properties: {framedb_id: {$ref: '#/components/schemas/FrameDBID'}, state: {enum: [removed, removing]}}}
        default: *failure

  # The resource API.
  /v1/clusters:
    get:
      operationId: listClusters
      tags: [clusters]
      summary: All clusters by name
      parameters: &blocking [{$ref: '#/components/parameters/index'}, {$ref: '#/components/parameters/blockingWait'}, {$ref: '#/components/parameters/consistent'}, {$ref: '#/components/parameters/minIndex'}]
      responses:
        '200':
          description: clusters
          headers: &indexed {X-Framedb-Index: {$ref: '#/components/headers/Index'}, X-Framedb-Staleness: {$ref: '#/components/headers/Staleness'}}
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Cluster'}}}}
        default: *failure
    post:
      operationId: createCluster
      tags: [clusters]
      summary: Create a cluster and wait until it is ready
      description: When the wait ends first, the answer is a success with `status.phase` `creating`, which goes on.
      parameters: &mutating [{$ref: '#/components/parameters/wait'}, {$ref: '#/components/parameters/key'}]
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/CreateCluster'}}}}
      responses:
        '201': {description: the cluster, content: {application/json: {schema: {$ref: '#/components/schemas/Cluster'}}}}
        default: *failure
  /v1/clusters/{name}:
    parameters: &clusterPath [{name: name, in: path, required: true, schema: {$ref: '#/components/schemas/ClusterName'}}]
    get:
      operationId: getCluster
      tags: [clusters]
      summary: One cluster
      parameters: *blocking
      responses:
        '200': &oneCluster
          description: the cluster
          headers: *indexed
          content: {application/json: {schema: {$ref: '#/components/schemas/Cluster'}}}
        default: *failure
    patch:
      operationId: updateCluster
      tags: [clusters]
      summary: Change parts of a cluster's spec and wait until that is done
      parameters: *mutating
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/UpdateCluster'}}}}
      responses: {'200': *oneCluster, default: *failure}
    delete:
      operationId: removeCluster
      tags: [clusters]
      summary: Remove a cluster and wait until it is gone
      parameters: *mutating
      responses:
        '200': {description: where its sources went, content: {application/json: {schema: {$ref: '#/components/schemas/RemovedCluster'}}}}
        default: *failure
  /v1/clusters/{name}/topology:
    parameters: *clusterPath
    get:
      operationId: getTopology
      tags: [clusters]
      summary: Master and replicas, as Sentinel says now
      responses:
        '200': {description: topology, content: {application/json: {schema: {$ref: '#/components/schemas/Topology'}}}}
        default: *failure
  /v1/clusters/{name}/sync:
    parameters: *clusterPath
    post:
      operationId: syncCluster
      tags: [clusters]
      summary: Bring the stored state of a cluster in line with what runs
      parameters: &local [{name: local, in: query, allowEmptyValue: true, description: 'this agent does it, though another one owns the cluster, or alone', schema: {type: string}}]
      responses: {'200': *oneCluster, default: *failure}
  /v1/clusters/{name}/failover:
    parameters: *clusterPath
    post:
      operationId: failoverCluster
      tags: [clusters]
      summary: Make another member the master, without losing an acknowledged write
      description: |
        Writes pause for a second or two. Without `to` Sentinel chooses among the replicas that are in sync. The answer comes when
        the new master is in office. If that takes longer than `wait`, the request ends and the status is 504.
      parameters: [{$ref: '#/components/parameters/wait'}, {name: local, in: query, allowEmptyValue: true, description: 'this agent does it, though another one owns the cluster', schema: {type: string}}]
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, additionalProperties: false, properties: {to: {$ref: '#/components/schemas/FrameDBID'}}}}}
      responses: {'200': *oneCluster, default: *failure}
  /v1/clusters/{name}/sweep:
    parameters: *clusterPath
    post:
      operationId: sweepCluster
      tags: [clusters]
      summary: Look for what is left over of frames, and unlink it
      description: |
        The owner of a cluster does so by itself, once a minute. With dry_run the answer comes after one look at all keys, and
        nothing is unlinked. Without it, it comes after a second look two minutes later, if the first one found something: what
        was left over in both is unlinked. Objects, and strings whose keys are not those of frames, are never touched. Beyond 2
        at a time the answer is 429.
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, additionalProperties: false, properties: {dry_run: {type: boolean}}}}}
      responses:
        '200': {description: what was found, content: {application/json: {schema: {$ref: '#/components/schemas/Swept'}}}}
        default: *failure
  /v1/sync:
    post:
      operationId: sync
      tags: [clusters]
      summary: List the clusters that are found in the deployment; with adopt import unknown ones and store anew what runs
      parameters: *local
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, required: [adopt], additionalProperties: false, properties: {adopt: {type: boolean}}}}}
      responses:
        '200':
          description: names
          content:
            application/json:
              schema: {type: object, required: [clusters], properties: {clusters: {type: array, items: {$ref: '#/components/schemas/ClusterName'}}}}
        default: *failure
  /v1/instances:
    get:
      operationId: listInstances
      tags: [instances]
      summary: All FrameDB IDs; roles are the last known
      parameters:
      - {name: cluster, in: query, schema: {$ref: '#/components/schemas/ClusterName'}}
      - {name: node_tag, in: query, schema: {$ref: '#/components/schemas/NodeTag'}}
      - {$ref: '#/components/parameters/index'}
      - {$ref: '#/components/parameters/blockingWait'}
      responses:
        '200':
          description: instances
          headers: *indexed
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Resolved'}}}}
        default: *failure
  /v1/instances/{framedb_id}:
    parameters: [{name: framedb_id, in: path, required: true, schema: {$ref: '#/components/schemas/FrameDBID'}}]
    get:
      operationId: resolve
      tags: [instances]
      summary: A FrameDB ID in, its URL out, with the role that Sentinel gives it now
      description: |
        The name of a cluster stands for its master.
        When no Sentinel answers within a second the role is the last known, health is `unreachable` and reason says so.
        `socket` is set when the instance runs on the node of the agent that answers.
      parameters: *blocking
      responses:
        '200':
          description: the instance
          headers: *indexed
          content: {application/json: {schema: {$ref: '#/components/schemas/Resolved'}}}
        default: *failure
  /v1/storage:
    get:
      operationId: listStorage
      tags: [storage]
      summary: All persistent FrameDBs by ID
      parameters: *blocking
      responses:
        '200':
          description: persistent FrameDBs
          headers: *indexed
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/PersistentInstance'}}}}
        default: *failure
    post:
      operationId: createStorage
      tags: [storage]
      summary: Create a persistent FrameDB and wait until it is ready
      description: When the wait ends first, the answer is a success with `status.phase` `creating`, which goes on.
      parameters: *mutating
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/CreateStorage'}}}}
      responses:
        '201': {description: the persistent FrameDB, content: {application/json: {schema: {$ref: '#/components/schemas/PersistentInstance'}}}}
        default: *failure
  /v1/storage/{framedb_id}:
    parameters: *framedbPath
    get:
      operationId: getStorage
      tags: [storage]
      summary: One persistent FrameDB
      parameters: *blocking
      responses:
        '200': &oneStorage
          description: the persistent FrameDB
          headers: *indexed
          content: {application/json: {schema: {$ref: '#/components/schemas/PersistentInstance'}}}
        default: *failure
    patch:
      operationId: updateStorage
      tags: [storage]
      summary: Change parts of a persistent FrameDB, or its password, and wait until that is done
      parameters: *mutating
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/UpdateStorage'}}}}
      responses: {'200': *oneStorage, default: *failure}
    delete:
      operationId: removeStorage
      tags: [storage]
      summary: Remove a persistent FrameDB with its data and wait until it is gone
      parameters: *mutating
      responses: {'200': *oneStorage, default: *failure}
  /v1/ingestions:
    get:
      operationId: listIngestions
      tags: [ingestions]
      summary: How sources are taken in, by source, where it was said
      parameters: *blocking
      responses:
        '200':
          description: ingestions
          headers: *indexed
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Ingestion'}}}}
        default: *failure
  /v1/ingestions/{source}:
    parameters: [{name: source, in: path, required: true, schema: {$ref: '#/components/schemas/SourceID'}}]
    get:
      operationId: getIngestion
      tags: [ingestions]
      summary: How a source is taken in
      parameters: *blocking
      responses:
        '200': &oneIngestion
          description: the ingestion
          headers: *indexed
          content: {application/json: {schema: {$ref: '#/components/schemas/Ingestion'}}}
        default: *failure
    put:
      operationId: putIngestion
      tags: [ingestions]
      summary: Say how a source is taken in, anew or in place of what was said
      parameters: &ingestionKey [{$ref: '#/components/parameters/key'}]
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/IngestionSpec'}}}}
      responses: {'200': *oneIngestion, default: *failure}
    delete:
      operationId: deleteIngestion
      tags: [ingestions]
      summary: Have a source be taken in by the defaults again
      parameters: *ingestionKey
      responses: {'200': *oneIngestion, default: *failure}
  /v1/ingest:
    get:
      operationId: ingestStatus
      tags: [ingest]
      summary: What this agent has in hand of frames on their way in
      parameters: [{name: source, in: query, description: only that of one source, schema: {$ref: '#/components/schemas/SourceID'}}]
      responses:
        '200': {description: now, content: {application/json: {schema: {$ref: '#/components/schemas/IngestStatus'}}}}
        default: *failure
  /v1/ingest/{source}:
    parameters:
    - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/SourceID'}}
    post:
      operationId: ingestFrames
      tags: [ingest]
      summary: Take frames in
      description: |
        The agent writes the frames where the source goes, in the order in which they came, and keeps them on disk while that is down
        or slow: `level` in a result is `durable` then, and nothing is to be repeated. The body is, by its Content-Type:

        - `image/*` or `application/octet-stream`: one frame in one size. With `size` the body is the frame as it is; without, it is one
          picture (JPEG, PNG, WebP, GIF, PNM, BMP) and has its size.
        - `multipart/form-data` or `multipart/mixed`: a batch of up to 1,000 frames. Each part is a frame in one size; its name is
          `[<frame>/]<size>`. Parts with the same <frame> are one frame: a frame key, which it gets, or any text, which only tells it
          from others. <size> is `<width>x<height>`, or `auto`; a part without a name, or with any other one, such as `file`, is a frame of its
          own with the size of the picture. Of a body of more than 16 MiB frames are taken in while it comes, so send the parts of a
          frame one behind the other.
        - `application/x-framedb-frames`: a stream of frames, one behind the other, integers big endian: 4 bytes length of the head,
          4 bytes length of the data, the head in JSON (`{"frame", "id", "count", "ttl_ms", "sizes": [{"size", "bytes"}, ...]}`, only
          `sizes` is needed), the data of the sizes in their order.
        - `multipart/x-mixed-replace` or `video/*` (MJPEG): pictures one behind the other, as cameras and video tools give them. What
          else is between them is passed over, and one that is broken or cut has a result with the error.

        Without a Content-Type, and with the `application/x-www-form-urlencoded` of curl, the body is looked at to find out what it is.

        The first two answer when all frames have a result, 200 when at least one was taken, and else with the failure of one of
        them. Streams have one line for each frame, in order, and a last one with `end`, which has the `error` when the stream could not be
        read to its end. An answer without it was cut: repeat what has no result. The lines of `application/x-framedb-frames` come while
        the stream does. Those of pictures come at its end, unless the request accepts `application/x-ndjson`: who asks for lines has to
        read them, or its system may throw away the last frames. Lines that nobody reads never stop the intake; beyond a bound (16 KiB
        for a body without a length, else 256 KiB) the last frames have none, and `omitted` in `end` tells how many.

        A retry stores nothing twice when a frame has a key or an ID: the Idempotency-Key, with the frame's place in a batch; each
        frame of a stream brings its own `id`. The same ID with other bytes is another frame. 429 says that memory or the
        spool is full, 507 (`disk_full`) that the frame is to go to a disk without space; both end by themselves, and with
        Retry-After. A stream may stand still for 2 minutes, another body for one.
      parameters:
      - {name: ack, in: query, description: "what an acknowledgement means: received, master, replicated:<n> or durable; default: as the source is configured, else master", schema: {type: string, examples: [master, 'replicated:1', durable]}}
      - {name: frame, in: query, description: 'the key of the one frame, <source>?<updates>?<restarts>__<n>, percent-encoded; default: the agent makes one', schema: {type: string}}
      - {name: size, in: query, description: 'the size of the one frame, <width>x<height>', schema: {type: string}}
      - {name: count, in: query, description: 'uses of each frame; default: as the source is configured; not with streams', schema: {type: integer, minimum: 0}}
      - {name: ttl_ms, in: query, description: 'how long each frame lives that nobody counts down; not with streams', schema: {type: integer, minimum: 0, maximum: 31622400000}}
      - {$ref: '#/components/parameters/key'}
      requestBody:
        required: true
        content:
          image/*: {schema: {type: string, contentMediaType: image/*}}
          application/octet-stream: {schema: {type: string, contentMediaType: application/octet-stream}}
          multipart/form-data: {schema: {type: object}}
          multipart/mixed: {schema: {type: object}}
          application/x-framedb-frames: {schema: {type: string, contentMediaType: application/x-framedb-frames}}
          multipart/x-mixed-replace: {schema: {type: string}}
          video/x-motion-jpeg: {schema: {type: string}}
      responses:
        '200':
          description: what became of each frame, in order
          content:
            application/json:
              schema: {type: object, required: [results, failed], properties: {results: {type: array, items: {$ref: '#/components/schemas/IngestResult'}}, failed: {type: integer}}}
            application/x-ndjson: {schema: {$ref: '#/components/schemas/IngestResult'}}
        default: *failure
  /v1/sources:
    get:
      operationId: listSources
      tags: [sources]
      summary: Sources in order, a page at a time
      parameters:
      - {name: prefix, in: query, schema: {type: string}}
      - {name: after, in: query, description: the last source of the page before, schema: {type: string}}
      - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 10000, default: 1000}}
      - {$ref: '#/components/parameters/index'}
      - {$ref: '#/components/parameters/blockingWait'}
      responses:
        '200':
          description: sources
          headers: *indexed
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Source'}}}}
        default: *failure
  /v1/sources/{source}:
    parameters: &sourcePath [{name: source, in: path, required: true, schema: {$ref: '#/components/schemas/SourceID'}}]
    get:
      operationId: getSource
      tags: [sources]
      summary: Where a source writes to, and how to reach it
      parameters: *blocking
      responses:
        '200':
          description: routes
          headers: *indexed
          content: {application/json: {schema: {$ref: '#/components/schemas/SourceRoutes'}}}
        default: *failure
  /v1/sources/{source}/mappings:
    parameters: *sourcePath
    post:
      operationId: createMapping
      tags: [sources]
      summary: Map a source on a node tag, to the least loaded cluster unless one is named
      parameters: &keyed [{$ref: '#/components/parameters/key'}]
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/CreateMapping'}}}}
      responses:
        '201': {description: the mapping, content: {application/json: {schema: {$ref: '#/components/schemas/Mapping'}}}}
        default: *failure
  /v1/sources/{source}/mappings/{tag}:
    parameters:
    - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/SourceID'}}
    - {name: tag, in: path, required: true, schema: {$ref: '#/components/schemas/NodeTag'}}
    patch:
      operationId: updateMapping
      tags: [sources]
      summary: Move a mapping to another cluster on its tag, or replace its metadata; not both
      parameters: *keyed
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/UpdateMapping'}}}}
      responses:
        '200': &oneMapping {description: the mapping, content: {application/json: {schema: {$ref: '#/components/schemas/Mapping'}}}}
        default: *failure
    delete:
      operationId: removeMapping
      tags: [sources]
      summary: Remove a mapping
      parameters: *keyed
      responses: {'200': *oneMapping, default: *failure}
  /v1/frames/{source}:
    parameters: *sourcePath
    get:
      operationId: listFrames
      tags: [frames]
      summary: Frames of a source in the order of their keys, a page at a time
      description: For people and repairs. It looks at every key of the cluster; a third list at a time gets 429.
      parameters:
      - &nodeTagQuery {name: node_tag, in: query, description: 'which of the mappings; else one on the node of the agent, else the first', schema: {$ref: '#/components/schemas/NodeTag'}}
      - {name: cursor, in: query, description: next of the page before, schema: {type: string}}
      - {name: limit, in: query, description: how many at most, schema: {type: integer, minimum: 1, maximum: 10000, default: 100}}
      responses:
        '200': {description: a page, content: {application/json: {schema: {$ref: '#/components/schemas/FramePage'}}}}
        default: *failure
  /v1/frames/{source}/picture:
    parameters: *sourcePath
    get:
      operationId: framePicture
      tags: [frames]
      summary: A frame as a small picture, the newest one where none is named
      description: |
        JPEG, PNG and GIF are scaled down to a JPEG; what is narrow enough comes as it is. 409 `conflict` says that the format has no
        picture, as H.264 and raw pixels. Pictures are made one at a time.
      parameters:
      - *nodeTagQuery
      - {name: frame, in: query, description: '<source>?<updates>?<restarts>__<n>, percent-encoded; else the newest one', schema: {type: string}}
      - {name: width, in: query, description: how many pixels at most, schema: {type: integer, minimum: 16, maximum: 3840, default: 320}}
      - {name: If-None-Match, in: header, description: the ETag of the picture that the caller has, schema: {type: string}}
      responses:
        '200':
          description: the picture
          headers:
            ETag: {schema: {type: string}}
            X-Framedb-Frame: {description: the name of the frame, schema: {type: string}}
          content: {image/*: {schema: {type: string, contentMediaType: image/jpeg}}}
        '304': {description: there is no newer one}
        default: *failure
  /v1/frames/{source}/recent:
    parameters: *sourcePath
    get:
      operationId: recentFrames
      tags: [frames]
      summary: Frames of a source that are in memory, from the newest one back
      description: |
        Cheap for sources with `groups`, whose frames are announced. For others it looks at every key of the cluster, as listFrames does.
      parameters:
      - *nodeTagQuery
      - {name: limit, in: query, description: how many at most, schema: {type: integer, minimum: 1, maximum: 1000, default: 100}}
      - {name: skip, in: query, description: how many of the newest to leave out, schema: {type: integer, minimum: 0, default: 0}}
      responses:
        '200': {description: frames, content: {application/json: {schema: {$ref: '#/components/schemas/RecentFrames'}}}}
        default: *failure
  /v1/frames/{source}/{key}:
    parameters:
    - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/SourceID'}}
    - {name: key, in: path, required: true, description: 'a data key <source>?<updates>?<restarts>__<n>__<size> or the count key, percent-encoded', schema: {type: string}}
    get:
      operationId: getFrame
      tags: [frames]
      summary: Read one key
      description: |
        Answers 429 when the agent has as many frames in hand as it may. A reader who takes less than 512 KiB a second on the
        whole, after 10 s, is cut off.
      parameters: [*nodeTagQuery]
      responses:
        '200': {description: the bytes, content: {application/octet-stream: {schema: {type: string, contentMediaType: application/octet-stream}}}}
        default: *failure
  /v1/frames/{source}/{frame}/{size}:
    parameters:
    - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/SourceID'}}
    - {name: frame, in: path, required: true, description: '<source>?<updates>?<restarts>__<n>, percent-encoded', schema: {type: string}}
    - {name: size, in: path, required: true, description: '<width>x<height>', schema: {type: string, pattern: '^[A-Za-z0-9][-A-Za-z0-9.]{0,63}$'}}
    put:
      operationId: putFrame
      tags: [frames]
      summary: Store one size of a frame and set its count, in one step
      description: |
        Answers 429, also in the middle, when the agent has as many frames in hand as it may. A sender of less than 512 KiB a
        second on the whole, after 10 s, is cut off.
      parameters:
      - *nodeTagQuery
      - {name: count, in: query, description: "uses of the frame; else the mapping's ref_count, else 1", schema: {type: integer, minimum: 1, maximum: 2147483648}}
      - {name: time, in: query, description: when the frame was taken, schema: {type: string, format: date-time}}
      - {name: format, in: query, description: "one of ffmpeg's names, such as bgr24, where the first bytes do not tell", schema: {type: string}}
      - {name: X-Framedb-Frame-Meta, in: header, description: "the writer's own data for consumers: JSON of at most 4 KiB, in ASCII", schema: {type: string}}
      requestBody: {required: true, content: {application/octet-stream: {schema: {type: string, contentMediaType: application/octet-stream}}}}
      responses:
        '201': {description: what was stored, content: {application/json: {schema: {$ref: '#/components/schemas/PutFrame'}}}}
        default: *failure
  /v1/frames/{source}/decr:
    parameters: *sourcePath
    post:
      operationId: decrementFrames
      tags: [frames]
      summary: Drop uses of frames in one atomic step; at zero count and data go
      description: |
        The same batch of the same source and node_tag under the same Idempotency-Key changes nothing within ten minutes and
        gets the first one's answer; another batch under that key is another one.
      parameters: *keyed
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/DecrementFrames'}}}}
      responses:
        '200':
          description: what became of each, in the order of the request
          content:
            application/json:
              schema: {type: object, required: [results], properties: {results: {type: array, items: {$ref: '#/components/schemas/Decremented'}}}}
        default: *failure
  /v1/frames/{source}/retain:
    parameters: *sourcePath
    post:
      operationId: retainFrames
      tags: [frames]
      summary: Add uses to frames in one atomic step, for a consumer that came late
      description: |
        Only to counts above zero: a frame that is gone or going is `missing`. The Idempotency-Key is as for decr. It is refused
        when memory is full.
      parameters: *keyed
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [uses]
              additionalProperties: false
              properties: {node_tag: {$ref: '#/components/schemas/NodeTag'}, uses: {$ref: '#/components/schemas/Uses'}}
      responses:
        '200': &useResults
          description: what became of each, in the order of the request
          content:
            application/json:
              schema: {type: object, required: [results], properties: {results: {type: array, items: {$ref: '#/components/schemas/Used'}}}}
        default: *failure
  /v1/leases:
    get:
      operationId: listLeases
      tags: [leases]
      summary: The leases of a cluster that hold something, the first to lapse first
      parameters:
      - {name: cluster, in: query, required: true, schema: {$ref: '#/components/schemas/ClusterName'}}
      - {name: limit, in: query, description: how many at most, schema: {type: integer, minimum: 1, maximum: 1000, default: 100}}
      responses:
        '200':
          description: the leases
          content:
            application/json:
              schema: {type: object, required: [leases], properties: {leases: {type: array, items: {$ref: '#/components/schemas/Lease'}}}}
        default: *failure
  /v1/leases/{lease}:
    parameters: &leasePath
    - name: lease
      in: path
      required: true
      description: one consumer's, for as long as it lives; 1 to 128 printable ASCII characters
      schema: {type: string, minLength: 1, maxLength: 128}
    post:
      operationId: takeLease
      tags: [leases]
      summary: Have a lease hold uses of frames, in one atomic step; it lasts ttl_ms from now on
      description: |
        What it holds is given back when it lapses or is released, each use once; a consumer counts its frames down by put-back,
        not by decr. With `add` the uses are added to the counts; without it they are those that the writer counted for this
        consumer. A lease is on one cluster: that which is named, or where the source is mapped to on node_tag, on the nearest
        one without it. With a source all frames have to be its.
      parameters: *keyed
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [ttl_ms, uses]
              additionalProperties: false
              properties:
                cluster: {$ref: '#/components/schemas/ClusterName'}
                source: {$ref: '#/components/schemas/SourceID'}
                node_tag: {$ref: '#/components/schemas/NodeTag'}
                ttl_ms: &leaseTTL {type: integer, minimum: 1000, maximum: 86400000}
                uses: {$ref: '#/components/schemas/Uses'}
                add: {type: boolean}
      responses: {'200': *useResults, default: *failure}
  /v1/leases/{lease}/renew:
    parameters: *leasePath
    post:
      operationId: renewLease
      tags: [leases]
      summary: Have a lease last ttl_ms from now on; 404 when it holds nothing any more
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [ttl_ms]
              additionalProperties: false
              properties:
                cluster: {$ref: '#/components/schemas/ClusterName'}
                source: {$ref: '#/components/schemas/SourceID'}
                node_tag: {$ref: '#/components/schemas/NodeTag'}
                ttl_ms: *leaseTTL
      responses:
        '200': {description: it lasts, content: {application/json: {schema: {type: object}}}}
        default: *failure
  /v1/leases/{lease}/put-back:
    parameters: *leasePath
    post:
      operationId: putBackFrames
      tags: [leases]
      summary: Count frames down that a lease holds, by no more than it holds of each
      description: |
        As decr; a frame of which the lease holds nothing is `missing`: its uses were given back when the lease lapsed.
      parameters: *keyed
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [decrements]
              additionalProperties: false
              properties:
                cluster: {$ref: '#/components/schemas/ClusterName'}
                source: {$ref: '#/components/schemas/SourceID'}
                node_tag: {$ref: '#/components/schemas/NodeTag'}
                decrements: {$ref: '#/components/schemas/DecrementFrames/properties/decrements'}
      responses:
        '200':
          description: what became of each, in the order of the request
          content:
            application/json:
              schema: {type: object, required: [results], properties: {results: {type: array, items: {$ref: '#/components/schemas/Decremented'}}}}
        default: *failure
  /v1/leases/{lease}/release:
    parameters: *leasePath
    post:
      operationId: releaseLease
      tags: [leases]
      summary: Give back all that a lease holds; one that there is not holds nothing
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                cluster: {$ref: '#/components/schemas/ClusterName'}
                source: {$ref: '#/components/schemas/SourceID'}
                node_tag: {$ref: '#/components/schemas/NodeTag'}
      responses:
        '200':
          description: what was given back
          content:
            application/json:
              schema: {type: object, required: [frames, deleted], properties: {frames: {type: integer}, deleted: {type: integer}}}
        default: *failure
  /v1/framedbs/{framedb_id}/objects:
    parameters: [&framedbParameter {name: framedb_id, in: path, required: true, description: 'a member of a cluster, a persistent FrameDB, or the name of a cluster; whichever member is named, its master is meant', schema: {$ref: '#/components/schemas/FrameDBID'}}]
    get:
      operationId: listObjects
      tags: [objects]
      summary: Objects whose keys begin with a prefix, a page at a time
      description: |
        Sorted by key within a page; over all pages for persistent FrameDBs, and for those in memory not: an object may also stand
        on two pages there. A page may be short, or empty, and have a next one. An object that another program wrote has the
        checksum 0. Beyond 8 lists at a time the answer is 429.
      parameters:
      - {name: prefix, in: query, schema: {type: string, maxLength: 255}}
      - {name: cursor, in: query, description: next of the page before, schema: {type: string}}
      - {name: limit, in: query, description: how many at most, schema: {type: integer, minimum: 1, maximum: 1000, default: 1000}}
      - {name: delimiter, in: query, description: 'such as /: objects that have it behind the prefix are told as folders, and frames are left out. One page looks at up to 10,000 keys', schema: {type: string, maxLength: 16}}
      responses:
        '200': {description: a page, content: {application/json: {schema: {$ref: '#/components/schemas/ObjectPage'}}}}
        default: *failure
  /v1/framedbs/{framedb_id}/objects/{key}:
    parameters:
    - *framedbParameter
    - name: key
      in: path
      required: true
      description: |
        1 to 255 bytes of UTF-8, percent-encoded (decoded once); slashes may stand as they are. No control characters, no space at
        the end, no part `.` or `..`.
      schema: {type: string, minLength: 1, maxLength: 255}
    get:
      operationId: getObject
      tags: [objects]
      summary: Read an object, or a range of it
      description: |
        `not_found` has the field `framedb_id` when there is no such FrameDB, and `key` when there is no such object. Bytes are checked
        before they are sent; when a wrong one is found the connection is closed before the announced length: an answer that
        is complete is right. One range at a time (`bytes=a-b`, `bytes=a-`, `bytes=-n`); several at once, or another unit, get the whole
        object with 200. A reader who stands still for 60 s, or on the whole takes less than 64 KiB a second, is cut off. Answers
        429 when the agent has as many transfers in hand as it may.
      parameters:
      - {name: Range, in: header, schema: {type: string}}
      - {name: If-Range, in: header, description: 'the ETag that the range is of; with another object there the whole is sent', schema: {type: string}}
      - &ifMatch {name: If-Match, in: header, description: 'ETags, one of which the object must have, or *', schema: {type: string}}
      - &ifNoneMatch {name: If-None-Match, in: header, description: 'ETags; with one of them the answer is 304', schema: {type: string}}
      responses:
        '200': &object
          description: the bytes
          headers: &objectHeaders
            ETag: {description: the checksum in quotes, schema: {type: string}}
            X-Framedb-Checksum: {description: 'xxh3-128 (seed 0) of the whole object, 32 hexadecimal digits', schema: {$ref: '#/components/schemas/Checksum'}}
            X-Framedb-Created: {description: when the key came into being, schema: {type: string, format: date-time}}
            X-Framedb-Modified: {description: when these bytes were stored, schema: {type: string, format: date-time}}
            X-Framedb-Expires: {description: when the object goes, schema: {type: string, format: date-time}}
            X-Framedb-Foreign: {description: 'another program wrote the bytes with the database''s own commands: the checksum was computed when they were read', schema: {const: 'true'}}
          content: {'*/*': {schema: {type: string, contentMediaType: application/octet-stream}}}
        '206': *object
        '304': {description: the caller has these bytes, headers: *objectHeaders}
        default: *failure
    head:
      operationId: statObject
      tags: [objects]
      summary: What is known of an object, as headers
      description: A failure has its code and field in X-Framedb-Code and X-Framedb-Field.
      parameters: [*ifMatch, *ifNoneMatch]
      responses:
        '200': {description: it is there, headers: *objectHeaders}
        '304': {description: it is there and the caller has these bytes, headers: *objectHeaders}
        default: {description: 'as for GET, without a body'}
    put:
      operationId: putObject
      tags: [objects]
      summary: Store an object, or copy one
      description: |
        The object becomes visible in one step when all of it has come, or not at all. A body that ends early, has another checksum
        than announced, or more than 10 GiB, is refused. What stands behind Content-Length is no part of the body: announce a
        checksum where that matters, as a header, or behind a chunked body as a trailer. With `Expect: 100-continue` what can be
        refused is refused before the body is sent. A sender who stands still for 60 s, or on the whole sends less than 64 KiB a
        second, is cut off. Repeating a PUT does no harm.

        With X-Framedb-Copy-Source there is no body: bytes, metadata and the rest of the time to live are those of the source, which
        may be in another FrameDB.

        X-Framedb-Meta-<name> headers are kept as metadata, with the name in lower case: 8 KiB in all, values in UTF-8.
      parameters:
      - {name: X-Framedb-Checksum, in: header, description: 'xxh3-128 (seed 0) of the body', schema: {$ref: '#/components/schemas/Checksum'}}
      - {name: X-Framedb-Ttl, in: header, description: 'after how long it goes, such as 90s or 24h, or in seconds', schema: {type: string}}
      - {name: X-Framedb-Copy-Source, in: header, description: '<framedb_id>/<percent-encoded key>', schema: {type: string}}
      - *ifMatch
      - {name: If-None-Match, in: header, description: 'only *: there must be no such object', schema: {const: '*'}}
      requestBody: {content: {'*/*': {schema: {type: string, contentMediaType: application/octet-stream}}}}
      responses:
        '200': {description: it replaced another, content: {application/json: {schema: {$ref: '#/components/schemas/ObjectInfo'}}}}
        '201': {description: the key is new, content: {application/json: {schema: {$ref: '#/components/schemas/ObjectInfo'}}}}
        default: *failure
    delete:
      operationId: deleteObject
      tags: [objects]
      summary: Delete an object
      parameters: [*ifMatch]
      responses:
        '204': {description: it is gone}
        default: *failure
  /v1/backup-targets:
    get:
      operationId: listBackupTargets
      tags: [backups]
      summary: The places for backups that the agent's configuration names
      responses:
        '200': {description: targets, content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/BackupTarget'}}}}}
        default: *failure
  /v1/framedbs/{framedb_id}/backups:
    parameters: [&backedUp {name: framedb_id, in: path, required: true, description: 'as for objects; the backups of a cluster are the same for its name and each member', schema: {$ref: '#/components/schemas/FrameDBID'}}]
    get:
      operationId: listBackups
      tags: [backups]
      summary: The backups of a FrameDB, the oldest first
      description: The FrameDB need not be there any more. What is wrong at S3 is told with a field such as `target.bucket`.
      parameters: [&backupTarget {name: target, in: query, required: true, description: name of a backup target, schema: {type: string}}]
      responses:
        '200': {description: backups, content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Backup'}}}}}
        default: *failure
    post:
      operationId: createBackup
      tags: [backups]
      summary: Back up a FrameDB, or some of its objects
      description: |
        The agent that is asked does it, for as long as it takes. The answer is lines of JSON: `progress` at least each 15 s, and as the
        last one `result` or `failure`; an answer without such a line was cut off. What fails within half a second has a
        status of its own instead. A caller who goes away, or does not read for 15 s, ends it. Asked for again, with any name, it
        goes on: what was sent is not sent again. A third backup, restore or verification at a time is 429.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [target]
              properties:
                target: {type: string}
                name: {$ref: '#/components/schemas/BackupName'}
                prefixes: {type: array, description: 'objects whose keys begin so; with neither prefixes nor keys all objects', maxItems: 1000, items: {type: string}}
                keys: {type: array, description: objects that have to be there, maxItems: 10000, items: {type: string}}
                skip_damaged: {type: boolean, description: 'leave out objects whose bytes are damaged, which fail the backup otherwise'}
      responses:
        '200': &work {description: 'lines, each a BackupLine', content: {application/x-ndjson: {schema: {$ref: '#/components/schemas/BackupLine'}}}}
        default: *failure
  /v1/framedbs/{framedb_id}/backups/{backup}:
    parameters: [*backedUp, &backupPath {name: backup, in: path, required: true, schema: {$ref: '#/components/schemas/BackupName'}}]
    delete:
      operationId: deleteBackup
      tags: [backups]
      summary: Delete a backup
      description: What other backups use of it stays. The rest is freed an hour later, when backups are made or deleted again.
      parameters: [*backupTarget]
      responses:
        '204': {description: it is gone}
        default: *failure
  /v1/framedbs/{framedb_id}/backups/{backup}/restore:
    parameters: [*backedUp, *backupPath]
    post:
      operationId: restoreBackup
      tags: [backups]
      summary: Write the objects of a backup into a FrameDB
      description: Answers as making one does. Asked for again it goes on. Objects that are not in the backup stay as they are.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [target]
              properties:
                target: {type: string}
                to: {$ref: '#/components/schemas/FrameDBID'}
                prefixes: {type: array, maxItems: 1000, items: {type: string}}
                keys: {type: array, description: objects that have to be in the backup, maxItems: 10000, items: {type: string}}
                overwrite: {type: boolean, description: replace objects that are there and differ; they stay otherwise}
                ignore_expiry: {type: boolean, description: 'restore objects whose time is over, too, and all of them to stay'}
      responses:
        '200': *work
        default: *failure
  /v1/framedbs/{framedb_id}/backups/{backup}/verify:
    parameters: [*backedUp, *backupPath]
    post:
      operationId: verifyBackup
      tags: [backups]
      summary: Read all bytes of a backup and compare them with what was stored
      description: Answers as making one does. When objects are damaged the last line has `result` and `failure`.
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, additionalProperties: false, required: [target], properties: {target: {type: string}}}}}
      responses:
        '200': *work
        default: *failure
  /v1/nodes:
    get:
      operationId: listNodes
      tags: [nodes]
      summary: All nodes by name
      parameters: *blocking
      responses:
        '200':
          description: nodes
          headers: *indexed
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Node'}}}}
        default: *failure
  /v1/nodes/{name}/label:
    parameters: [{name: name, in: path, required: true, schema: {$ref: '#/components/schemas/NodeName'}}]
    put:
      operationId: labelNode
      tags: [nodes]
      summary: Set a node's label, or remove it with an empty one
      parameters: *keyed
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, required: [label], additionalProperties: false, properties: {label: {type: string, maxLength: 63}}}}}
      responses:
        '200': {description: the node, content: {application/json: {schema: {$ref: '#/components/schemas/Node'}}}}
        default: *failure
  /v1/nodes/{name}/drain:
    parameters: &nodePath [{name: name, in: path, required: true, schema: {$ref: '#/components/schemas/NodeName'}}]
    put:
      operationId: drainNode
      tags: [nodes]
      summary: Have a node take no further work, or end that
      description: |
        Its agent gets no further FrameDBs, no further sources where another one on the tag can take them, and no vote. What has
        its frames on the node stays there.
      parameters: *keyed
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, required: [draining], additionalProperties: false, properties: {draining: {type: boolean}}}}}
      responses:
        '200': {description: the node, content: {application/json: {schema: {$ref: '#/components/schemas/Node'}}}}
        default: *failure
  /v1/nodes/{name}:
    parameters: *nodePath
    delete:
      operationId: removeNode
      tags: [nodes]
      summary: Forget an agent that is gone for good
      parameters: *keyed
      responses:
        '200': {description: the node as it was, content: {application/json: {schema: {$ref: '#/components/schemas/Node'}}}}
        default: *failure
  /v1/raft:
    get:
      operationId: raftStatus
      tags: [nodes]
      summary: Raft as this agent knows it
      responses:
        '200': {description: Raft, content: {application/json: {schema: {$ref: '#/components/schemas/RaftStatus'}}}}
        default: *failure
  /v1/raft/transfer:
    post:
      operationId: transferLeadership
      tags: [nodes]
      summary: Give the lead to a voter, or to the most up to date one
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, additionalProperties: false, properties: {to: {$ref: '#/components/schemas/NodeName'}}}}}
      responses:
        '200': {description: Raft, content: {application/json: {schema: {$ref: '#/components/schemas/RaftStatus'}}}}
        default: *failure
  /v1/status:
    get:
      operationId: status
      tags: [agent]
      summary: The whole of FrameDB on one page
      parameters:
      - {name: brief, in: query, allowEmptyValue: true, description: 'leaves out clusters, storage and degraded, which grow with the deployment', schema: {type: string, enum: ['', 'true', '1', 'false', '0']}}
      responses:
        '200':
          description: status
          headers: *indexed
          content: {application/json: {schema: {$ref: '#/components/schemas/Status'}}}
        default: *failure
  /v1/findings:
    get:
      operationId: findings
      tags: [agent]
      summary: What is wrong, each with its remedy
      description: |
        Asks every live agent and every cluster, so it takes a few seconds when one does not answer. `framedb status`, `framedb doctor`
        and the page show this list. Status.degraded has only what the answering agent knows without asking.
      responses:
        '200': {description: 'findings, the worst first', content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Finding'}}}}}
        default: *failure
  /v1/findings/node:
    get:
      operationId: nodeFindings
      tags: [agent]
      summary: The findings that only this agent can see, such as its disk and certificate
      responses:
        '200':
          description: this agent's part of /v1/findings
          content:
            application/json:
              schema:
                type: object
                required: [findings]
                properties:
                  findings: {type: array, items: {$ref: '#/components/schemas/Finding'}}
                  password_check: {type: string, description: 16 bits that differ between agents with different Redis passwords}
        default: *failure
  /v1/activity:
    get:
      operationId: activity
      tags: [agent]
      summary: Space that clusters and persistent instances use, and rates of the last minutes
      description: |
        Clusters are asked when a caller asks, and once for all who ask within a second. A rate is the difference between two such
        looks, at least 10 s apart: the first caller gets none.
      responses:
        '200': {description: activity, content: {application/json: {schema: {$ref: '#/components/schemas/Activity'}}}}
        default: *failure
  /v1/newest:
    get:
      operationId: newestFrames
      tags: [frames]
      summary: The newest frame of each source, a page at a time
      parameters:
      - {name: source, in: query, description: which sources; repeated. None means all, schema: {type: array, items: {$ref: '#/components/schemas/SourceID'}}}
      - {name: prefix, in: query, description: only sources that begin with this, schema: {type: string}}
      - {name: after, in: query, description: the last source of the page before, schema: {type: string}}
      - {name: limit, in: query, description: how many sources at most, schema: {type: integer, minimum: 1, maximum: 10000, default: 1000}}
      responses:
        '200': {description: 'one row for each mapping', content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/NewestFrame'}}}}}
        default: *failure
  /v1/session:
    get:
      operationId: session
      tags: [agent]
      summary: Who asks, and which agent answers
      responses:
        '200': {description: 'the role of the caller', content: {application/json: {schema: {$ref: '#/components/schemas/Session'}}}}
        default: *failure
  /v1/events:
    get:
      operationId: events
      tags: [agent]
      summary: Changes as server-sent events
      description: |
        Messages are named after Event.op (`put`, `delete`, `reset`) and carry an Event each. Behind the last one of an index
        comes a message `index` with {"index": N}, the only one with an id: go on from it with Last-Event-ID or ?index=.
        With index 0, or one that is not remembered, the stream begins with `reset` and all rows. A comment comes every
        15 s; a reader who leaves data unread for 15 s is cut off.
      parameters:
      - {name: table, in: query, description: 'which tables; repeated or with commas; none means all', schema: {type: array, items: {$ref: '#/components/schemas/Table'}}}
      - {name: index, in: query, description: begin behind this index, schema: {type: integer, minimum: 0, default: 0}}
      - {name: Last-Event-ID, in: header, description: goes before index, schema: {type: string}}
      responses:
        '200': {description: the stream, content: {text/event-stream: {schema: {type: string}}}}
        default: *failure
  /v1/consume:
    get:
      operationId: consume
      tags: [frames]
      summary: Connect a consumer, which takes frames
      description: |
        Send `Connection: Upgrade` and `Upgrade: framedb-consume`. From the answer 101 on the connection carries one JSON object a line
        each way. The consumer sends a Consume, answered by Consuming, and then any number of ConsumeRequest, each answered by one
        ConsumeAnswer, behind which the bytes of its frames follow in their order. A request ends the wait of the one before it. The
        consumer lasts as long as its connection: what it did not acknowledge goes to others of its group when that closes.

        Without `Upgrade` the frames come as the parts of one answer, which a browser shows in an `<img>`; with `count=1` the frame is the
        answer. Each counts as acknowledged when it was sent. `X-Framedb-Frame` has its ID, source, time and so on as JSON.
      parameters:
      - {name: source, in: query, description: 'names or patterns with * ? and [a-z]; repeated or with commas', schema: {type: string}}
      - {name: group, in: query, description: the consumer group; without one the consumer gets all frames, schema: {type: string}}
      - {name: size, in: query, description: the one that is sent; without it the largest, schema: {type: string}}
      - {name: keep_last, in: query, description: how many frames of a source may wait for the group, schema: {type: integer, minimum: 1, maximum: 1000000, default: 1}}
      - {name: last, in: query, description: how many frames that were written before a new group begins with, schema: {type: integer, minimum: 0, maximum: 10000, default: 0}}
      - {name: count, in: query, description: how many frames to send; 0 is no end, schema: {type: integer, minimum: 0, default: 0}}
      - {name: node_tag, in: query, description: where a source is written to several, schema: {type: string}}
      responses:
        '101': {description: the connection is the consumer's}
        '200': {description: frames, content: {multipart/x-mixed-replace: {schema: {type: string, format: binary}}, image/jpeg: {schema: {type: string, format: binary}}}}
        default: *failure
  /v1/groups:
    get:
      operationId: listGroups
      tags: [frames]
      summary: Consumer groups, and what waits for them
      parameters: [{name: cluster, in: query, description: only those of this cluster, schema: {$ref: '#/components/schemas/ClusterName'}}]
      responses:
        '200': {description: the groups, content: {application/json: {schema: {$ref: '#/components/schemas/GroupList'}}}}
        default: *failure
  /v1/credentials:
    get:
      operationId: credentials
      tags: [agent]
      summary: Passwords; for root and the agent's own user, on the unix socket only
      parameters: [{name: framedb_id, in: query, description: 'whose; else those of the deployment', schema: {$ref: '#/components/schemas/FrameDBID'}}]
      responses:
        '200': {description: credentials, content: {application/json: {schema: {$ref: '#/components/schemas/Credentials'}}}}
        default: *failure
  /healthz:
    get:
      operationId: health
      tags: [agent]
      summary: The agent is alive
      responses: {'200': &health {description: alive, content: {application/json: {schema: {$ref: '#/components/schemas/HealthReport'}}}}, default: *failure}
  /readyz:
    get:
      operationId: ready
      tags: [agent]
      summary: The agent can answer
      responses: {'200': *health, default: *failure}
  /metrics:
    get:
      operationId: metrics
      tags: [agent]
      summary: Prometheus metrics
      responses: {'200': {description: metrics, content: {text/plain: {schema: {type: string}}}}, default: *failure}
  /openapi.json:
    get:
      operationId: openapi
      tags: [agent]
      summary: This document
      responses: {'200': {description: this document, content: {application/json: {schema: {type: object, additionalProperties: true}}}}, default: *failure}

components:
  securitySchemes:
    token: {type: http, scheme: bearer, description: 'an API token; root and the user of the agent need none on its unix socket'}
  parameters:
    wait: {name: wait, in: query, description: 'how long to wait until it is done, such as 90s, or in seconds; at most 10m', schema: {type: string, default: 120s}}
    key: {name: Idempotency-Key, in: header, description: makes it safe to repeat the request for ten minutes, schema: {type: string, maxLength: 128}}
    index: {name: index, in: query, description: answer when something changed after this index; 0 answers at once, schema: {type: integer, minimum: 0, default: 0}}
    blockingWait: {name: wait, in: query, description: 'answer after this time at the latest when index is given; at most 10m', schema: {type: string, default: 5m}}
    consistent: {name: consistent, in: query, allowEmptyValue: true, description: 'a linearizable answer: it contains everything that any agent acknowledged before', schema: {type: string, enum: ['', 'true', '1', 'false', '0']}}
    minIndex: {name: X-Framedb-Min-Index, in: header, description: 'an answer that is not older than this index, such as that of your own last change at another agent', schema: {type: integer, minimum: 0}}
  headers:
    Staleness: {description: 'how long ago the agent heard of the leader, in milliseconds; 0 on the leader', schema: {type: integer, minimum: 0}}
    Index: {description: "the index of the state that the answer is of; give it back as ?index=", schema: {type: integer, minimum: 0}}
  requestBodies:
    SeedClusterName:
      required: true
      content: {application/json: {schema: {type: object, required: [clusterName], properties: {clusterName: {$ref: '#/components/schemas/ClusterName'}}}}}
    SeedFrameDBID:
      required: true
      content: {application/json: {schema: {type: object, required: [framedb_id], properties: {framedb_id: {$ref: '#/components/schemas/FrameDBID'}}}}}
    SeedNodeTag:
      required: true
      content: {application/json: {schema: {type: object, required: [nodeTag], properties: {nodeTag: {$ref: '#/components/schemas/NodeTag'}}}}}
    SeedNodeName:
      required: true
      content: {application/json: {schema: {type: object, required: [nodeName], properties: {nodeName: {$ref: '#/components/schemas/NodeName'}}}}}
  responses:
    Failure:
      description: nothing was changed, unless the code is outcome_unknown
      headers:
        Retry-After: {description: seconds after which to try again, schema: {type: integer}}
        WWW-Authenticate: {description: with 401, schema: {const: Bearer}}
      content: {application/json: {schema: {$ref: '#/components/schemas/Failure'}}}
    SeedCluster:
      description: the cluster
      content:
        application/json:
          schema:
            type: object
            required: [success, result]
            properties: {success: {const: true}, result: {$ref: '#/components/schemas/SeedClusterInfo'}}
    SeedPressure:
      description: how many sources' writers were told
      content:
        application/json:
          schema:
            type: object
            required: [success, result]
            properties: {success: {const: true}, result: {type: object, required: [sources], properties: {sources: {type: integer}}}}
    SeedMaster:
      description: the master
      content:
        application/json:
          schema:
            type: object
            required: [success, result]
            properties: {success: {const: true}, result: {$ref: '#/components/schemas/SeedMaster'}}
    SeedMapping:
      description: where the source writes to now
      content:
        application/json:
          schema:
            type: object
            required: [success, result]
            properties:
              success: {const: true}
              result:
                type: object
                required: [sourceId, nodeTags, framedbNodes]
                properties:
                  sourceId: {$ref: '#/components/schemas/SourceID'}
                  nodeTags: {type: array, items: {$ref: '#/components/schemas/NodeTag'}}
                  framedbNodes: {type: array, items: {$ref: '#/components/schemas/SeedNodeEntry'}}
    SeedStorage:
      description: the persistent FrameDB
      content:
        application/json:
          schema:
            type: object
            required: [success, result]
            properties: {success: {const: true}, result: {$ref: '#/components/schemas/SeedStorage'}, port: {$ref: '#/components/schemas/Port'}}
    SeedMemory:
      description: the FrameDB in memory
      content:
        application/json:
          schema:
            type: object
            required: [success, result]
            properties: {success: {const: true}, result: {$ref: '#/components/schemas/SeedMemory'}, port: {$ref: '#/components/schemas/Port'}}
    SeedInstance:
      description: a cluster and its sources
      content:
        application/json:
          schema:
            type: object
            required: [success, result]
            properties: {success: {const: true}, result: {$ref: '#/components/schemas/SeedInstance'}}
    SeedNodeSources:
      description: the clusters on a tag and their sources
      content:
        application/json:
          schema:
            type: object
            required: [success, result]
            properties:
              success: {const: true}
              result:
                type: object
                required: [nodeTag, framedbInstances]
                properties:
                  nodeTag: {$ref: '#/components/schemas/NodeTag'}
                  framedbInstances: {type: object, additionalProperties: {$ref: '#/components/schemas/SeedInstance'}}
    SeedNode:
      description: the node
      content:
        application/json:
          schema:
            type: object
            required: [success, result]
            properties: {success: {const: true}, result: {$ref: '#/components/schemas/SeedNode'}}
  schemas:
    Finding:
      type: object
      required: [grade, check, what, remedy]
      properties:
        check: {type: string, description: 'the topic, such as raft or disk'}
        notice: {type: boolean, description: 'the finding does not make the deployment degraded: a silent camera or an unsafe setting'}
        grade: {type: string, enum: [wrong, warning], description: 'wrong: data is lost, or will be'}
        what: {type: string}
        remedy: {type: string}
        command: {type: string, description: a command line that helps}
        cluster: {$ref: '#/components/schemas/ClusterName'}
        framedb_id: {$ref: '#/components/schemas/FrameDBID'}
        node: {$ref: '#/components/schemas/NodeName'}
        source_id: {$ref: '#/components/schemas/SourceID'}
        group: {type: string}
        sources: {type: integer, description: how many sources it is about; source_id is the worst of them}
        age_ms: {type: integer, description: for how long it has been so}
    Activity:
      type: object
      required: [clusters, storage, rates]
      properties:
        storage:
          type: array
          items:
            type: object
            required: [framedb_id, used_bytes]
            properties:
              framedb_id: {type: string}
              used_bytes: {type: integer, description: 'tables and indexes, as the database estimates them; without logs and replicas'}
              unreachable: {type: string, description: why the query failed; used_bytes is 0 then}
        clusters:
          type: array
          items:
            type: object
            required: [cluster, used_bytes, limit_bytes]
            properties:
              cluster: {$ref: '#/components/schemas/ClusterName'}
              used_bytes: {type: integer, description: memory of the master}
              limit_bytes: {type: integer, description: its maxmemory; 0 is none}
              unreachable: {type: string, description: 'why it could not be asked; the numbers are the last known then'}
        rates:
          type: array
          description: the oldest first
          items:
            type: object
            required: [until, duration_ms, frames, bytes, acknowledged]
            properties:
              until: {type: string, format: date-time}
              duration_ms: {type: integer, description: how long before `until` the time begins that the rates are of}
              frames: {type: number, description: written each second}
              bytes: {type: number, description: written each second}
              acknowledged: {type: number, description: 'frames each second, once for each consumer group'}
    NewestFrame:
      type: object
      required: [source_id, node_tag, cluster]
      properties:
        source_id: {$ref: '#/components/schemas/SourceID'}
        node_tag: {$ref: '#/components/schemas/NodeTag'}
        cluster: {$ref: '#/components/schemas/ClusterName'}
        frame: {type: string, description: '<source>?<updates>?<restarts>__<n>; absent when there is none in memory'}
        at: {type: string, format: date-time, description: when it was taken; absent when nobody knows}
        age_ms: {type: integer, description: how long ago that was}
        sizes: {type: object, description: bytes of each size, additionalProperties: {type: integer}}
        format: {type: string}
        unreachable: {type: string, description: 'why the cluster could not be asked; the rest is the last known then'}
    RecentFrames:
      type: object
      required: [frames, total]
      properties:
        frames:
          type: array
          items:
            type: object
            required: [frame, count, sizes]
            properties:
              frame: {type: string}
              count: {type: integer, description: reference count; -1 when it is missing}
              sizes: {type: object, description: bytes of each size, additionalProperties: {type: integer}}
              at: {type: string, format: date-time, description: when it was taken; absent where its writer does not announce it}
              format: {type: string}
        total: {type: integer, description: how many are in memory}
    Session:
      type: object
      required: [node, version, tokens, role]
      properties:
        node: {$ref: '#/components/schemas/NodeName'}
        version: {type: string}
        tokens: {type: boolean, description: whether the agent asks for API tokens; without them everybody is an admin}
        name: {type: string, description: of the token}
        role: {type: string, enum: [reader, writer, admin]}
    GroupList:
      type: object
      required: [groups]
      properties:
        groups: {type: array, items: {$ref: '#/components/schemas/Group'}}
        unread:
          type: array
          description: sources that are mapped for groups and have written frames, but have no group
          items:
            type: object
            required: [source, cluster, node_tag, newest_ms]
            properties:
              source: {$ref: '#/components/schemas/SourceID'}
              cluster: {$ref: '#/components/schemas/ClusterName'}
              node_tag: {$ref: '#/components/schemas/NodeTag'}
              newest_ms: {type: integer, description: the age of its newest frame}
        events:
          type: array
          description: the newest 100 of each cluster, the oldest first
          items:
            type: object
            required: [at_ms, kind, cluster]
            properties:
              at_ms: {type: integer, description: since 1970}
              kind: {enum: [group_ended, frame_failed, consumer_left, announcements_interrupted]}
              cluster: {$ref: '#/components/schemas/ClusterName'}
              group: {type: string}
              frame: {type: string, description: the key of the frame that failed}
              node: {type: string, description: of the consumer that left}
              client: {type: string, description: the consumer that left}
              frames: {type: integer, description: how many the consumer held or the agent announced late}
              for_ms: {type: integer, description: how long announcements were interrupted}
        unreachable: {type: object, description: clusters that could not be asked, additionalProperties: {type: string}}
    Group:
      type: object
      required: [group, cluster, node_tag, keep_last, consumers, sources]
      properties:
        group: {type: string, description: "the name; that of one consumer's own group begins with ~"}
        cluster: {$ref: '#/components/schemas/ClusterName'}
        node_tag: {$ref: '#/components/schemas/NodeTag'}
        keep_last: {type: integer, description: how many frames of a source may wait}
        spread: {type: boolean, description: several consumers may have frames of one source at the same time}
        ends_in_ms: {type: integer, description: the time until a group without a consumer ends}
        consumers:
          type: array
          items:
            type: object
            required: [id, node]
            properties:
              id: {type: string}
              node: {type: string, description: of its agent}
              client: {type: string}
              pinned_bytes: {type: integer, description: the shared memory that its views occupy if that is at least half of its quota}
        sources: {type: array, items: {$ref: '#/components/schemas/GroupSource'}}
    GroupSource:
      type: object
      required: [source, waiting, lag_ms, pending, acknowledged, dropped, failed, lost, redelivered, without_size]
      properties:
        source: {$ref: '#/components/schemas/SourceID'}
        consumer: {type: string, description: the ID of the one that gets the frames}
        waiting: {type: integer}
        lag_ms: {type: integer, description: the age of the oldest frame that waits}
        pending: {type: integer, description: given to a consumer and not acknowledged}
        pending_ms: {type: integer, description: the time since the oldest pending frame was delivered}
        newest_ms: {type: integer, description: the age of the source's newest frame}
        acknowledged: {type: integer}
        dropped: {type: integer, description: because more than keep_last waited}
        failed: {type: integer, description: set aside after three deliveries}
        lost: {type: integer, description: gone from Redis before they were read}
        redelivered: {type: integer}
        without_size: {type: integer, description: without the size that the consumer asked for}
    ClusterName: {type: string, minLength: 1, maxLength: 40, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'}
    FrameDBID: {type: string, minLength: 1, maxLength: 63, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'}
    NodeTag: {type: string, minLength: 1, maxLength: 63, pattern: '^[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$'}
    NodeName: {type: string, minLength: 1, maxLength: 128, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'}
    SourceID: {type: string, minLength: 1, maxLength: 200, pattern: '^[A-Za-z0-9][-A-Za-z0-9_.:@]*$', description: without "__"}
    Replicas: {type: integer, minimum: 1, maximum: 100, description: 'Redis members in all, the master among them'}
    Quorum: {type: integer, minimum: 1, maximum: 100, description: 'how many Sentinels must agree that the master is down; at most replicas'}
    Port: {type: integer, minimum: 0, maximum: 65535}
    Phase: {enum: [creating, ready, degraded, removing]}
    IngestResult:
      type: object
      properties:
        frame: {type: string, description: 'its key; of a duplicate, the one that the first try was stored under'}
        level: {type: string, description: 'what was reached: what was asked for, or durable when the frame waits on disk'}
        duplicate: {type: boolean, description: an earlier try had stored it}
        error: {$ref: '#/components/schemas/FrameError'}
        retry_after_ms: {type: integer, minimum: 1, description: 'the time after which to try the frame again, where there is advice'}
        end:
          type: object
          description: alone in the last line of a stream
          required: [frames, failed]
          properties:
            frames: {type: integer}
            failed: {type: integer}
            omitted: {type: integer, description: 'the last frames, whose lines are left out: too many were not read while the stream came'}
            error: {$ref: '#/components/schemas/FrameError'}
    FrameError:
      type: object
      required: [code, message]
      properties:
        code: {type: string}
        message: {type: string}
        field: {type: string}
    IngestStatus:
      type: object
      required: [node, memory_bytes, spool_frames, spool_bytes, lag_ms, lanes, inputs]
      properties:
        node: {type: string}
        memory_bytes: {type: integer}
        spool_frames: {type: integer}
        spool_bytes: {type: integer}
        lag_ms: {type: integer, description: age of the oldest frame on disk}
        lanes:
          type: array
          items:
            type: object
            required: [source_id, target, frames, bytes, memory_frames, spool_frames, spool_bytes, lag_ms]
            properties:
              source_id: {$ref: '#/components/schemas/SourceID'}
              target: {type: string, description: 'tag:<node tag> or framedb:<ID>'}
              frames: {type: integer, description: written since the lane was made; it begins anew when there was nothing to do for a while}
              bytes: {type: integer}
              memory_frames: {type: integer}
              spool_frames: {type: integer}
              spool_bytes: {type: integer}
              lag_ms: {type: integer}
              trouble: {type: string, description: why its frames do not get on}
        inputs:
          type: array
          description: the queues and directories that this agent fetches frames from by itself
          items:
            type: object
            required: [source_id, refused]
            properties:
              source_id: {$ref: '#/components/schemas/SourceID'}
              queue: {type: object, additionalProperties: true, description: as in IngestionSpec}
              directory: {type: object, additionalProperties: true, description: as in IngestionSpec}
              refused: {type: integer, description: elements or files that were put aside since the agent began to fetch}
              refusal: {type: string, description: why the last of them was}
              trouble: {type: string, description: why nothing can be fetched now}
              skipped:
                type: array
                description: files of the directory that are left alone, by reason
                items:
                  type: object
                  required: [reason, files, first]
                  properties:
                    reason: {type: string}
                    files: {type: integer}
                    first: {type: string, description: the first of their names}
    Table: {enum: [nodes, clusters, instances, persistent, mappings, ingestions]}
    Metadata: {type: object, additionalProperties: true, description: 'writers read "sizes" and "ref_count"; at most 64 KiB'}
    Code:
      enum: [invalid_argument, missing_field, unknown_field, malformed, unauthorized, forbidden, not_found, method_not_allowed, already_exists,
        conflict, no_live_node, no_cluster, too_large, overloaded, internal, no_leader, outcome_unknown, unavailable, operator_missing, disk_full, timeout,
        precondition_failed, range_not_satisfiable, checksum_mismatch, corrupt, wrong_deployment]
    Checksum: {type: string, pattern: '^[0-9a-f]{32}$'}
    ObjectInfo:
      type: object
      required: [key, size, checksum]
      properties:
        key: {type: string}
        size: {type: integer, minimum: 0}
        checksum: {$ref: '#/components/schemas/Checksum'}
        content_type: {type: string}
        user: {type: object, additionalProperties: {type: string}}
        created: {type: string, format: date-time}
        modified: {type: string, format: date-time}
        expires: {type: string, format: date-time}
        foreign: {type: boolean}
    ObjectPage:
      type: object
      required: [objects]
      properties:
        objects: {type: array, items: {$ref: '#/components/schemas/ObjectInfo'}}
        next: {type: string, description: 'give it back as ?cursor= to go on; absent at the end'}
        folders: {type: array, description: 'with ?delimiter=: what keys begin with, up to the delimiter', items: {type: string}}
    Error:
      type: object
      required: [code, message]
      properties: {code: {$ref: '#/components/schemas/Code'}, message: {type: string}, field: {type: string}}
    Failure:
      type: object
      required: [success, code, message]
      properties:
        success: {const: false}
        code: {$ref: '#/components/schemas/Code'}
        message: {type: string, minLength: 1}
        error: {type: string, description: 'the message, for callers of /framedb'}
        field: {type: string, description: 'the field at fault, as the caller spelled it'}
        retry_after_ms: {type: integer, minimum: 1, description: 'Retry-After in milliseconds, where there is advice'}

    SeedClusterInfo:
      type: object
      required: [_id, node_tag, svc_name, svc_host, metrics_svc, namespace, master_port, sentinel_port, metrics_port, clusterPods, state]
      properties: *seedClusterInfo
    SeedMaster: {type: object, required: [masterHost, masterPort], properties: {masterHost: {type: string}, masterPort: {$ref: '#/components/schemas/Port'}}}
    SeedSlave: {type: object, required: [slaveHost, slavePort], properties: {slaveHost: {type: string}, slavePort: {$ref: '#/components/schemas/Port'}}}
    SeedNodeEntry:
      type: object
      required: [serviceIp, sentinelPort, serviceName, redisPort, masterIP, nodeTag, cluster_name, metadata]
      properties:
        serviceIp: {type: string}
        sentinelPort: {$ref: '#/components/schemas/Port'}
        serviceName: {type: string, description: 'with redisPort, the address that always leads to the master'}
        redisPort: {$ref: '#/components/schemas/Port'}
        masterIP: {type: string}
        nodeTag: {$ref: '#/components/schemas/NodeTag'}
        cluster_name: {$ref: '#/components/schemas/ClusterName'}
        metadata: {$ref: '#/components/schemas/Metadata'}
    SeedInstance:
      type: object
      required: [_id, sources, nodeTag, sourceCount]
      properties:
        _id: {$ref: '#/components/schemas/ClusterName'}
        sources: {type: array, items: {$ref: '#/components/schemas/SourceID'}}
        nodeTag: {$ref: '#/components/schemas/NodeTag'}
        sourceCount: {type: integer}
    SeedNode:
      type: object
      required: [labels, node_info, ipv4Address, hostname, name, nodeTags, alive]
      properties:
        labels: {type: object, additionalProperties: {type: string}}
        node_info: {type: object, additionalProperties: {type: string}}
        ipv4Address: {type: string}
        hostname: {type: string}
        name: {$ref: '#/components/schemas/NodeName'}
        nodeTags: {type: array, items: {$ref: '#/components/schemas/NodeTag'}}
        alive: {type: boolean}

    KubernetesSpec:
      type: object
      description: 'Customizes the pods and volumes; only with the kubernetes driver; at most 8 KiB. An update replaces the whole object, and {} restores the defaults.'
      additionalProperties: false
      properties:
        tolerations: {type: array, items: {type: object, additionalProperties: true}, description: as spec.tolerations of a pod}
        node_affinity: {type: object, additionalProperties: true, description: as spec.affinity.nodeAffinity of a pod; the node tag still applies}
        resources: {type: object, additionalProperties: true, description: 'requests and limits of the Redis container: cpu, memory, ephemeral-storage'}
        priority_class: {type: string}
        storage_class: {type: string, description: for new volumes of a cluster with backup}
        storage_size: {type: string, description: 'for new volumes, such as 50Gi'}
        annotations: {type: object, additionalProperties: {type: string}, description: added to the pods}
        labels: {type: object, additionalProperties: {type: string}, description: added to the pods and to all other objects except volumes}
    CreateCluster:
      type: object
      required: [name, node_tag, replicas, quorum]
      additionalProperties: false
      properties:
        name: {$ref: '#/components/schemas/ClusterName'}
        <<: &spec
          node_tag: {$ref: '#/components/schemas/NodeTag'}
          replicas: {$ref: '#/components/schemas/Replicas'}
          quorum: {$ref: '#/components/schemas/Quorum'}
          <<: &settings
            enable_metrics: {type: boolean}
            backup: {type: boolean, description: append-only file}
            max_memory: {type: integer, minimum: 0, description: 'bytes of one member; 0 is no bound, else at least 1048576'}
            max_memory_default: {type: boolean, description: 'max_memory was chosen by FrameDB, as none was given'}
            max_memory_policy: {enum: ['', noeviction, allkeys-lru, allkeys-lfu, allkeys-random, volatile-lru, volatile-lfu, volatile-random, volatile-ttl]}
            down_after_ms: {type: integer, description: '100 to 3600000, 0 is the default, 60000'}
            failover_timeout_ms: {type: integer, description: '1000 to 3600000, 0 is the default, 18000'}
            parallel_syncs: {type: integer, description: '1 to 100, 0 is the default, 1'}
            kubernetes: {$ref: '#/components/schemas/KubernetesSpec'}
          settings: {type: object, additionalProperties: {type: string, maxLength: 64}, description: 'parameters of redis.conf that all members have, such as {"hz": "20"}; a refusal lists those that may be set'}
          metadata: &clusterMetadata {type: object, additionalProperties: true, description: kept beside the cluster and given back; at most 4 KiB}
    UpdateCluster:
      type: object
      additionalProperties: false
      properties:
        replicas: {$ref: '#/components/schemas/Replicas'}
        quorum: {$ref: '#/components/schemas/Quorum'}
        <<: *settings
        metadata: *clusterMetadata
        settings: {type: object, additionalProperties: {type: [string, 'null'], maxLength: 64}, description: 'those that are named are set; null takes one away, and members keep what they have until they are started anew'}
    Cluster:
      type: object
      required: [name, node_tag, replicas, quorum, enable_metrics, backup, max_memory_policy, down_after_ms, failover_timeout_ms, parallel_syncs, generation, status, create_index, modify_index]
      properties:
        name: {$ref: '#/components/schemas/ClusterName'}
        <<: *spec
        generation: {type: integer}
        status:
          type: object
          required: [phase, observed_generation, ready_members, owner_epoch]
          properties:
            phase: {$ref: '#/components/schemas/Phase'}
            reason: {type: string}
            observed_generation: {type: integer}
            ready_members: {type: integer}
            stable_address: {$ref: '#/components/schemas/Endpoint'}
            master: {$ref: '#/components/schemas/FrameDBID'}
            owner: {$ref: '#/components/schemas/NodeName'}
            owner_epoch: {type: integer}
        create_index: {type: integer}
        modify_index: {type: integer}
    RemovedCluster:
      type: object
      required: [moved, unmapped]
      properties: {moved: *mappings, unmapped: *mappings}
    Endpoint: {type: object, required: [host, port], properties: {host: {type: string}, port: {$ref: '#/components/schemas/Port'}}}
    Topology:
      type: object
      required: [master, replicas]
      properties:
        framedb_id: {$ref: '#/components/schemas/FrameDBID'}
        master: {$ref: '#/components/schemas/Endpoint'}
        replicas: {type: array, items: {$ref: '#/components/schemas/Endpoint'}}
    Instance:
      type: object
      required: &instanceRequired [framedb_id, kind, node_tag, role, health, host, port, modify_index]
      properties: &instance
        framedb_id: {$ref: '#/components/schemas/FrameDBID'}
        kind: {enum: [memory, storage]}
        cluster: {$ref: '#/components/schemas/ClusterName'}
        node_tag: {$ref: '#/components/schemas/NodeTag'}
        node: {$ref: '#/components/schemas/NodeName'}
        role: {enum: [master, replica, unknown]}
        health: {enum: [healthy, syncing, unreachable, stopped]}
        reason: {type: string}
        host: {type: string}
        port: {$ref: '#/components/schemas/Port'}
        sentinel_port: {$ref: '#/components/schemas/Port'}
        socket: {type: string, description: 'unix socket, when it runs on the node of the agent that answers'}
        modify_index: {type: integer}
    Resolved:
      type: object
      required: [framedb_id, kind, node_tag, role, health, host, port, modify_index, url]
      properties:
        <<: *instance
        url: {type: string, description: 'redis://host:port/0 or mysql://host:port, without credentials'}
        engine: {$ref: '#/components/schemas/Engine'}
    Mapping:
      type: object
      required: [source_id, node_tag, cluster, create_index, modify_index]
      properties: &mapping
        source_id: {$ref: '#/components/schemas/SourceID'}
        node_tag: {$ref: '#/components/schemas/NodeTag'}
        cluster: {$ref: '#/components/schemas/ClusterName'}
        metadata: {$ref: '#/components/schemas/Metadata'}
        create_index: {type: integer}
        modify_index: {type: integer}
    Source:
      type: object
      required: [source_id, mappings]
      properties: {source_id: {$ref: '#/components/schemas/SourceID'}, mappings: *mappings}
    SourceRoutes:
      type: object
      required: [source_id, routes]
      properties: {source_id: {$ref: '#/components/schemas/SourceID'}, routes: {type: array, items: {$ref: '#/components/schemas/Route'}}}
    Route:
      type: object
      required: [source_id, node_tag, cluster, create_index, modify_index, members]
      properties:
        <<: *mapping
        members: {type: array, items: {$ref: '#/components/schemas/Instance'}}
    CreateMapping:
      type: object
      required: [node_tag]
      additionalProperties: false
      properties:
        node_tag: {$ref: '#/components/schemas/NodeTag'}
        cluster: {$ref: '#/components/schemas/ClusterName'}
        metadata: {$ref: '#/components/schemas/Metadata'}
    UpdateMapping:
      type: object
      additionalProperties: false
      minProperties: 1
      maxProperties: 1
      properties:
        cluster: {$ref: '#/components/schemas/ClusterName'}
        metadata: {$ref: '#/components/schemas/Metadata'}
    FramePage:
      type: object
      required: [frames]
      properties:
        frames:
          type: array
          items:
            type: object
            required: [frame, count, sizes]
            properties:
              frame: {type: string}
              count: {type: integer, description: what is left; -1 when there is no count key}
              sizes: {type: object, additionalProperties: {type: integer}, description: bytes of each size}
        next: {type: string}
    PutFrame:
      type: object
      required: [keys, node_tag, cluster, count]
      properties:
        keys: {type: array, items: {type: string}}
        node_tag: {$ref: '#/components/schemas/NodeTag'}
        cluster: {$ref: '#/components/schemas/ClusterName'}
        count: {type: integer}
    DecrementFrames:
      type: object
      required: [decrements]
      additionalProperties: false
      properties:
        node_tag: {$ref: '#/components/schemas/NodeTag'}
        decrements:
          type: array
          minItems: 1
          maxItems: 10000
          items:
            type: object
            required: [key, by]
            additionalProperties: false
            properties:
              key: {type: string, description: 'ref__<source>?<updates>?<restarts>__<n>'}
              by: {type: integer, minimum: 1, maximum: 2147483648}
              sizes: {type: array, items: {type: string}}
    Uses:
      type: array
      minItems: 1
      maxItems: 10000
      items:
        type: object
        required: [key, by]
        additionalProperties: false
        properties:
          key: {type: string, description: 'ref__<source>?<updates>?<restarts>__<n>'}
          by: {type: integer, minimum: 1, maximum: 2147483648}
    Used:
      type: object
      required: [key, count]
      properties: {key: {type: string}, missing: {type: boolean}, count: {type: integer}}
    Lease:
      type: object
      required: [id, left_ms, frames]
      properties: {id: {type: string}, left_ms: {type: integer}, frames: {type: integer}}
    Swept:
      type: object
      required: [keys, suspects, found, unlinked]
      properties:
        keys: {type: integer, description: that were looked at}
        suspects: {type: object, description: 'left over, but not for long enough; by kind: data, count, spent', additionalProperties: {type: integer}}
        found: {type: object, description: left over for the grace time, additionalProperties: {type: integer}}
        unlinked: {type: integer, description: keys}
        more: {type: boolean}
    Decremented:
      type: object
      required: [key, remaining, deleted]
      properties: {key: {type: string}, missing: {type: boolean}, remaining: {type: integer}, deleted: {type: integer}}
    Node:
      type: object
      required: [name, address, tags, version, driver, create_index, modify_index]
      properties:
        name: {$ref: '#/components/schemas/NodeName'}
        address: {type: string}
        socket: {type: string}
        socket_dir: {type: string}
        tags: {type: [array, 'null'], items: {$ref: '#/components/schemas/NodeTag'}}
        label: {$ref: '#/components/schemas/NodeTag'}
        data_id: {type: string, description: "Names the agent's data directory."}
        memory: {type: integer, description: "what the node's FrameDBs can use, in bytes; absent while some agent does not register it"}
        draining: {type: boolean, description: The node takes no further work.}
        version: {type: string}
        driver: {type: string}
        create_index: {type: integer}
        modify_index: {type: integer}
    RaftStatus:
      type: object
      required: [node, leader, term, index, last_contact_ms, servers]
      properties:
        node: {$ref: '#/components/schemas/NodeName'}
        leader: {type: string, description: empty while there is none}
        term: {type: integer}
        index: {type: integer, description: the last index that this agent has applied}
        last_contact_ms: {type: integer, description: how long ago this agent heard of the leader}
        servers:
          type: array
          items:
            type: object
            required: [name, address, voter, leader, alive]
            properties:
              name: {$ref: '#/components/schemas/NodeName'}
              address: {type: string, description: 'host:port of Raft'}
              voter: {type: boolean}
              leader: {type: boolean}
              alive: {type: boolean}
    StorageSize: {type: string, description: "size of each TiKV's volume, as Kubernetes writes it", examples: [10Gi]}
    StoragePassword: {type: string, maxLength: 128, description: "of the database; without it, or empty, the deployment's. It is never given back"}
    Engine: {enum: [tidb, mariadb, mysql], description: what really holds the data; absent until it was asked}
    StorageReplicas:
      type: object
      additionalProperties: false
      description: how many servers there are of each kind; 0 and absent is 1, or as many as there are
      properties: &storageReplicas
        pd: {type: integer, minimum: 0, maximum: 100}
        tikv: {type: integer, minimum: 0, maximum: 100}
        tidb: {type: integer, minimum: 0, maximum: 100}
    StorageParameters:
      type: object
      additionalProperties: false
      description: "objects in the form of each server's configuration file; what is not TiDB takes the system variables in tidb. At most 64 KiB"
      properties: &storageParameters
        pd: {type: object, additionalProperties: true}
        tikv: {type: object, additionalProperties: true}
        tidb: {type: object, additionalProperties: true}
    ExternalStorage:
      type: object
      required: [address]
      additionalProperties: false
      description: a server that exists already, which FrameDB uses and never starts or stops
      properties:
        address: {type: string, description: 'host:port'}
        user: {type: string, description: default root}
        database: {type: string, description: default framedb}
        tls: {type: boolean}
    BackupPlan:
      type: object
      required: [schedule, target]
      additionalProperties: false
      description: when it is backed up; in a change an empty schedule and target end backups
      properties:
        schedule: {type: string, description: 'a cron line of five fields in UTC, or @every 6h, @daily and the like'}
        target: {type: string, description: "a backup target of the agents' configuration"}
        keep: {type: integer, minimum: 0, description: how many complete backups stay; 0 keeps all}
    CreateStorage:
      type: object
      required: [framedb_id, node_tag]
      additionalProperties: false
      properties:
        framedb_id: {$ref: '#/components/schemas/FrameDBID'}
        node_tag: {$ref: '#/components/schemas/NodeTag'}
        <<: &storageSpec
          storage_size: {$ref: '#/components/schemas/StorageSize'}
          replicas: {$ref: '#/components/schemas/StorageReplicas'}
          parameters: {$ref: '#/components/schemas/StorageParameters'}
          external: {$ref: '#/components/schemas/ExternalStorage'}
          exclusive: {type: boolean, description: 'no other program writes into data_table: a row that is not what was stored is damage'}
          backup: {$ref: '#/components/schemas/BackupPlan'}
        password: {$ref: '#/components/schemas/StoragePassword'}
    UpdateStorage:
      type: object
      additionalProperties: false
      description: 'what is absent stays as it is; parameters of a kind of server replace those it had, and {} takes them away'
      properties: {<<: *storageSpec, password: {$ref: '#/components/schemas/StoragePassword'}}
    PersistentInstance:
      type: object
      required: [framedb_id, node_tag, storage_size, replicas, generation, status, create_index, modify_index]
      properties:
        framedb_id: {$ref: '#/components/schemas/FrameDBID'}
        node_tag: {$ref: '#/components/schemas/NodeTag'}
        <<: *storageSpec
        generation: {type: integer}
        status:
          type: object
          required: [phase, observed_generation, ready, owner_epoch]
          properties:
            phase: {$ref: '#/components/schemas/Phase'}
            reason: {type: string}
            observed_generation: {type: integer}
            engine: {$ref: '#/components/schemas/Engine'}
            version: {type: string}
            url: {type: string, description: 'mysql://host:port, without credentials'}
            socket: {type: string, description: "the server's unix socket on node"}
            node: {$ref: '#/components/schemas/NodeName'}
            ready: {$ref: '#/components/schemas/StorageReplicas'}
            last_backup: {type: string}
            last_backup_at: {type: string, format: date-time}
            backup_reason: {type: string, description: why a later backup failed}
            owner: {$ref: '#/components/schemas/NodeName'}
            owner_epoch: {type: integer}
        create_index: {type: integer}
        modify_index: {type: integer}
    SeedStorageParameters: {type: object, additionalProperties: true, description: 'configuration of pd, tikv and tidb, each an object; anything else is configuration of TiDB'}
    SeedStorage:
      type: object
      required: [framedb_id, node_id, node_tag, node_selector, storage_size, replication, db_params, url, status, engine, version]
      properties:
        framedb_id: {$ref: '#/components/schemas/FrameDBID'}
        node_id: {type: string, description: 'where it is, if on one node'}
        node_tag: {$ref: '#/components/schemas/NodeTag'}
        node_selector: &seedSelector {type: object, required: [framedb], properties: {framedb: {$ref: '#/components/schemas/NodeTag'}}}
        storage_size: {$ref: '#/components/schemas/StorageSize'}
        replication: {$ref: '#/components/schemas/StorageReplicas'}
        db_params: {$ref: '#/components/schemas/StorageParameters'}
        url: {type: string, description: 'mysql://host:port; on Kubernetes mysql://<framedb_id>.framedb-storage.svc.cluster.local:4000'}
        status: {$ref: '#/components/schemas/Phase'}
        reason: {type: string}
        engine: {enum: ['', tidb, mariadb, mysql], description: what really holds the data; empty until it was asked}
        version: {type: string}
    SeedMemory:
      type: object
      required: [framedb_id, cluster_name, node_tag, node_selector, status, node_id, role, health, host, port, sentinel_port, url, metadata, redis_config, instances]
      properties:
        framedb_id: {$ref: '#/components/schemas/FrameDBID'}
        cluster_name: {$ref: '#/components/schemas/ClusterName'}
        node_tag: {$ref: '#/components/schemas/NodeTag'}
        node_selector: *seedSelector
        status: {$ref: '#/components/schemas/Phase'}
        reason: {type: string}
        <<: &seedMember
          node_id: {type: string, description: 'node of the member, or of the master; empty until it was started'}
          role: {enum: [master, replica, unknown]}
          health: {enum: [healthy, syncing, unreachable, stopped]}
          host: {type: string}
          port: {$ref: '#/components/schemas/Port'}
          sentinel_port: {$ref: '#/components/schemas/Port'}
          url: {type: string, description: 'redis://host:port/0'}
          socket: {type: string, description: 'unix socket, when it runs on the node of the agent that answers'}
        metadata: {type: object, additionalProperties: true}
        redis_config: {type: object, additionalProperties: true, description: what is set}
        instances:
          type: array
          items: {type: object, required: [framedb_id, node_id, role, health, host, port, sentinel_port, url], properties: {framedb_id: {$ref: '#/components/schemas/FrameDBID'}, <<: *seedMember}}
    IngestionSpec:
      type: object
      additionalProperties: false
      description: how frames of a source are taken in; what is absent or 0 is right for most sources
      properties: &ingestionSpec
        target: {$ref: '#/components/schemas/FrameDBID'}
        sizes: {type: array, maxItems: 64, items: {type: string}, description: those that are kept; none keeps those of each mapping's metadata}
        ref_count: {type: integer, minimum: 0, maximum: 2147483648, description: "what a count begins with; 0 is that of the mapping's metadata"}
        ack: {type: string, description: 'received, master (the default), replicated:n or durable'}
        batch_frames: {type: integer, minimum: 0, maximum: 1000}
        batch_bytes: {type: integer, minimum: 0, maximum: 67108864}
        linger_ms: {type: integer, minimum: 0, maximum: 10000, description: how long a batch waits at most}
        ttl_ms: {type: integer, minimum: 0, description: how long a frame lives that nobody counts down; 0 for ever}
        retention:
          type: object
          additionalProperties: false
          description: bounds what there is of the source in memory; the oldest frames go first. In a persistent FrameDB ttl_ms ends them
          properties: {age_ms: {type: integer, minimum: 0}, bytes: {type: integer, minimum: 0}, frames: {type: integer, minimum: 0}}
        queue:
          type: object
          required: [kind, cluster, key]
          additionalProperties: false
          description: >-
            a Redis queue that agents take frames from: a list (LPUSH), or a stream (XADD, field `frame`). Each element is one image
            (JPEG, PNG, PNM, BMP), or one frame as in `application/x-framedb-frames`. What is neither goes to the list `<key>:bad`
          properties: {kind: {enum: [list, stream]}, cluster: {$ref: '#/components/schemas/ClusterName'}, key: {type: string, minLength: 1, maxLength: 512}, group: {type: string, maxLength: 512}}
        directory:
          type: object
          required: [node, path]
          additionalProperties: false
          description: >-
            a directory that the agent of a node takes frames from; none in which it keeps its own files. A file is taken when its writer
            has closed it, and DELETED when its frames are stored, unless `done` says where it goes. One that is not taken, or not all
            of it, goes to `bad` in the directory. Hidden files, and those with a name of partial uploads, are left alone
          properties:
            node: {$ref: '#/components/schemas/NodeName'}
            path: {type: string}
            pattern: {type: string, description: 'which files, as a shell chooses, but in upper and lower case; default *'}
            done: {type: string, description: 'where files are moved to when their frames are stored; absent DELETES them'}
            subfolders: {type: boolean, description: 'take files in directories below it, too; refused while an agent of a version is registered that does not know it'}
    Ingestion:
      type: object
      required: [source_id, create_index, modify_index]
      properties:
        source_id: {$ref: '#/components/schemas/SourceID'}
        <<: *ingestionSpec
        create_index: {type: integer}
        modify_index: {type: integer}
    Status:
      type: object
      description: clusters, storage and degraded are left out with ?brief alone
      required: [node, version, driver, socket, socket_dir, leader, index, started_at, deployment, members, sources, mappings]
      properties:
        node: {$ref: '#/components/schemas/NodeName'}
        version: {type: string}
        driver: {type: string}
        socket: {type: string}
        socket_dir: {type: string}
        leader: {type: string, description: empty while there is none}
        index: {type: integer}
        started_at: {type: string, format: date-time}
        shared_tags: {type: array, items: {$ref: '#/components/schemas/NodeTag'}, description: 'node tags on which several clusters are in use; they have no socket of their own'}
        deployment: {type: string, description: 'names FrameDB as a whole, from when its agents first came together; sent as X-Framedb-Deployment, an agent of another one refuses the request (421)'}
        members:
          type: array
          items:
            type: object
            required: [name, address, tags, alive, voter, leader, version, draining, owned]
            properties:
              name: {$ref: '#/components/schemas/NodeName'}
              address: {type: string}
              gossip: {type: string, description: 'host:port of its gossip; absent when only the store knows it'}
              tags: {type: [array, 'null'], items: {$ref: '#/components/schemas/NodeTag'}}
              alive: {type: boolean}
              voter: {type: boolean}
              leader: {type: boolean}
              version: {type: string}
              draining: {type: boolean, description: The node takes no further work.}
              owned: {type: integer, description: How many FrameDBs its agent works on.}
        clusters: {type: array, items: {$ref: '#/components/schemas/Cluster'}}
        storage: {type: array, items: {$ref: '#/components/schemas/PersistentInstance'}}
        sources: {type: integer}
        mappings: {type: integer}
        degraded: {type: array, items: {type: string}, description: 'what is wrong, one sentence each'}
    Event:
      type: object
      required: [index, table, op, key]
      properties:
        index: {type: integer}
        table: {type: string, description: empty for reset}
        op: {enum: [put, delete, reset]}
        key: {type: string}
        before: {type: object, additionalProperties: true}
        after: {type: object, additionalProperties: true}
    Credentials:
      type: object
      required: [password]
      properties:
        password: {type: string}
        user: {type: string, description: of a persistent FrameDB}
        database: {type: string, description: of a persistent FrameDB}
    BackupName: {type: string, description: 'default: one made of the time', pattern: '^[a-z0-9]([-a-z0-9_.]{0,98}[a-z0-9])?$'}
    BackupTarget:
      type: object
      required: [name, endpoint, bucket]
      properties:
        name: {type: string}
        endpoint: {type: string}
        bucket: {type: string}
        prefix: {type: string}
        region: {type: string}
        insecure: {type: boolean}
    Backup:
      type: object
      required: [name, framedb_id, objects, bytes]
      properties: &backupFields
        name: {$ref: '#/components/schemas/BackupName'}
        framedb_id: {$ref: '#/components/schemas/FrameDBID'}
        instant: {type: string, format: date-time, description: that of the schedule it was made for}
        prefixes: {type: array, items: {type: string}}
        keys: {type: array, items: {type: string}}
        created: {type: string, format: date-time}
        finished: {type: string, format: date-time}
        objects: {type: integer}
        bytes: {type: integer}
        skipped: {type: integer, description: how many objects could not be read and are not in it}
        first_skipped: &leftOut {type: array, items: {type: object, required: [key, why], properties: {key: {type: string}, why: {type: string}}}}
        damaged: {type: string, description: why it cannot be read}
    BackupLine:
      type: object
      description: one line; result is of the kind that was asked for
      properties:
        progress:
          type: object
          required: [name, objects, bytes, total_objects, total_bytes, moved]
          properties:
            name: {$ref: '#/components/schemas/BackupName'}
            objects: {type: integer}
            bytes: {type: integer}
            total_objects: {type: integer, description: 'a guess where objects come and go, as total_bytes is'}
            total_bytes: {type: integer}
            moved: {type: integer, description: bytes that went to or came from S3}
        result:
          type: object
          properties:
            <<: *backupFields
            sent: {type: integer, description: bytes that went to S3; the others were there}
            gone: {type: integer, description: objects that were deleted meanwhile}
            same: {type: integer, description: objects that were there already as they are in the backup}
            kept: {type: integer, description: 'objects that were there, differ, and stayed'}
            first_kept: {type: array, items: {type: string}}
            expired: {type: integer, description: objects that were left out because their time is over}
            damaged: {type: [integer, string], description: 'of a verification: how many objects cannot be restored'}
            first_damaged: *leftOut
        failure: {type: object, additionalProperties: true, description: as every failure}
    HealthReport: {type: object, required: [status], properties: {status: {enum: [ok, ready]}}}
