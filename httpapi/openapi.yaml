openapi: 3.1.0
info:
  title: FrameDB
  version: v1
  license: {name: Apache-2.0, identifier: Apache-2.0}
  description: |
    Every agent serves the whole API on TCP (port 5000) and on its unix socket.

    Paths under /v1 are the resource API. The others are compatible with the first FrameDB, and wrap a success in the
    envelope {"success": true, "result": ...} with status 200. All failures have the form {"success": false, "code",
    "message"}, plus "field" if one field is at fault. The code determines the HTTP status. `code` is stable; `message` is
    for people.

    A rejected request changes nothing. /v1 rejects unknown and duplicate fields. The first FrameDB's paths ignore unknown
    fields and use the last duplicate, but refuse a field that only their counterpart in /v1 knows.
    Bodies are limited to 1 MiB and 32 levels of nesting, and frames to 64 MiB.

    You can retry a 429, 503 or 507 that has Retry-After, and a 503 also at another agent. After `outcome_unknown`, repeat
    the request with the same Idempotency-Key: within ten minutes it is applied only once.

    All paths except /healthz, /readyz, /metrics and /openapi.json require a token, as Bearer or as the password of Basic.
    Root and the agent's user need none on the unix socket, nor does the user of an agent with --dev on loopback. Any other
    caller without one has the role of anonymous_role, by default none. The reader role allows read-only requests, writer
    also allows changing data (frames, reference counts, leases and objects), and admin allows everything. A missing or
    unknown token gets 401 `unauthorized`. A 403 `forbidden` names the required role. A narrow token may use only the routes
    for the frames of its sources and the objects of its instances, and lists only those instances.

    A browser must address the agent by IP address, as localhost, by its node name, by a Kubernetes service name or by a
    name in page_host. Pages of other origins cannot change anything. Lists larger than 64 KiB are sent without
    Content-Length.
servers:
- {url: 'http://127.0.0.1:5000', description: the agent of this machine}
security: [{}, {token: []}, {basic: []}]
tags:
- {name: clusters, description: in-memory clusters}
- {name: instances, description: FrameDB IDs and how to reach them}
- {name: storage, description: persistent instances}
- {name: cameras, description: network cameras with their mappings and states}
- {name: ingestions, description: ingestion settings of sources}
- {name: ingest, description: frame ingestion}
- {name: sources, description: mappings from sources to clusters}
- {name: frames, description: frames through the agent; fast readers and writers go to Redis directly}
- {name: leases, description: references that are released if their holder dies}
- {name: recordings, description: video that sources have recorded in persistent instances}
- {name: objects, description: "objects by key in any instance, in-memory or persistent; programs that can reach Redis or the database use it directly"}
- {name: jobs, description: "programs that process the objects of a bucket, and whose results are stored beside those"}
- {name: backups, description: 'copies of the objects of an instance in S3-compatible storage'}
- {name: tokens, description: API tokens}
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
      description: If the wait times out, the response is 504, and creation continues.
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
                backup: {type: boolean, description: append-only file}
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
          description: the state of the removal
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
      summary: List the clusters found in the deployment; with true, also update the stored state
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
      summary: Update the stored state of a cluster from its running members
      description: For an unknown name, the result is `{}`. The agents also refresh the state by themselves, every few seconds.
      requestBody: {$ref: '#/components/requestBodies/SeedClusterName'}
      responses: {'200': {$ref: '#/components/responses/SeedCluster'}, default: *failure}
  /cluster/createClusters:
    post:
      operationId: seedCreateClusters
      tags: [first]
      summary: Create clusters <clusterPrefix>-<startIndex + i>, all or none
      description: Existing clusters stay as they are. If all exist, the response is 409. A call creates up to 10,000 members.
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
                backup: {type: boolean, description: append-only file}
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
                      errors: {type: object, additionalProperties: {$ref: '#/components/schemas/Error'}, description: the error for each failed name}
        default: *failure
  /replication/createReplication:
    post:
      operationId: seedCreateReplication
      tags: [first]
      summary: Scale a cluster; the current size succeeds and reports no change
      description: >-
        If the tag of a cluster across nodes has too few nodes, the further members share a node. The cluster
        then cannot fail over or take writes while a node with half of the members is down.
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
          description: the cluster, and whether it changed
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
      summary: Ask Sentinel for the master of a FrameDB ID's cluster
      requestBody: {$ref: '#/components/requestBodies/SeedFrameDBID'}
      responses: {'200': {$ref: '#/components/responses/SeedMaster'}, default: *failure}
  /discovery/getSlaves:
    post:
      operationId: seedGetSlaves
      tags: [first]
      summary: Ask Sentinel for the replicas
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
      summary: Ask Sentinel for the master and the replicas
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
      summary: Ask Sentinel for a cluster's master
      requestBody: {$ref: '#/components/requestBodies/SeedClusterName'}
      responses: {'200': {$ref: '#/components/responses/SeedMaster'}, default: *failure}
  /routing/getMapping:
    post:
      operationId: seedGetMapping
      tags: [first]
      summary: Get a source's mappings
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, required: [sourceId], properties: {sourceId: {$ref: '#/components/schemas/SourceID'}}}}}
      responses: {'200': {$ref: '#/components/responses/SeedMapping'}, default: *failure}
  /routing/createMapping:
    post:
      operationId: seedCreateMapping
      tags: [first]
      summary: Map a source to the least loaded cluster on a node tag; fails if it is already mapped there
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
      summary: Refresh a mapping's master from Sentinel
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
      description: If the source is on the named cluster already, it moves to the least loaded of the others, if there is one.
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
      summary: Pause a source's writers, on one node tag or on all
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [sourceId], properties: {sourceId: {$ref: '#/components/schemas/SourceID'}, nodeTag: {$ref: '#/components/schemas/NodeTag'}}}}}}
      responses: {'200': {$ref: '#/components/responses/SeedPressure'}, default: *failure}
  /backpressure/disable:
    post:
      operationId: seedBackpressureDisable
      tags: [first]
      summary: Resume a source's writers
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [sourceId], properties: {sourceId: {$ref: '#/components/schemas/SourceID'}, nodeTag: {$ref: '#/components/schemas/NodeTag'}}}}}}
      responses: {'200': {$ref: '#/components/responses/SeedPressure'}, default: *failure}
  /backpressure/nodeEnable:
    post:
      operationId: seedBackpressureNodeEnable
      tags: [first]
      summary: Pause the writers of all sources on a node tag
      requestBody: {$ref: '#/components/requestBodies/SeedNodeTag'}
      responses: {'200': {$ref: '#/components/responses/SeedPressure'}, default: *failure}
  /backpressure/nodeDisable:
    post:
      operationId: seedBackpressureNodeDisable
      tags: [first]
      summary: Resume the paused writers
      requestBody: {$ref: '#/components/requestBodies/SeedNodeTag'}
      responses: {'200': {$ref: '#/components/responses/SeedPressure'}, default: *failure}
  /backpressure/instanceEnable:
    post:
      operationId: seedBackpressureInstanceEnable
      tags: [first]
      summary: Pause the writers of all sources of a cluster
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [framedb], properties: {framedb: {$ref: '#/components/schemas/FrameDBID'}}}}}}
      responses: {'200': {$ref: '#/components/responses/SeedPressure'}, default: *failure}
  /backpressure/instanceDisable:
    post:
      operationId: seedBackpressureInstanceDisable
      tags: [first]
      summary: Resume the paused writers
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
      summary: List the in-memory clusters with their last known members
      description: A body with any of framedb_id, node_id, node_tag and status filters this list, and that of the persistent instances.
      responses:
        '200':
          description: in-memory clusters
          content:
            application/json:
              schema:
                type: object
                required: [success, result]
                properties: {success: {const: true}, result: {type: array, items: {$ref: '#/components/schemas/SeedMemory'}}, data: {type: array, items: {$ref: '#/components/schemas/SeedMemory'}, description: the same as result}}
        default: *failure
    post:
      operationId: seedCreateMemory
      tags: [first]
      summary: Create an in-memory instance and wait until it is ready
      description: >-
        Creates a single-member cluster named after the ID. One of node_selector, node_tag (or nodeTag) and node_id is
        required; they take precedence in that order.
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
                  node_id: {type: string, description: "a node name, which selects the node's tag that the fewest nodes carry; otherwise a node tag"}
                metadata: {type: object, additionalProperties: true, description: user data that is stored and returned; at most 4 KiB}
                redis_config: &redisConfig {type: [object, array], additionalProperties: {type: [string, number, boolean]}, items: {type: string}, description: "maxmemory, maxmemory-policy, appendonly and any parameter allowed in a cluster's `settings`, as an object or as redis.conf lines"}
            example: {framedb_id: hot, node_id: node-1, redis_config: {maxmemory: 2gb, maxmemory-policy: allkeys-lru}}
      responses: {'200': {$ref: '#/components/responses/SeedMemory'}, default: *failure}
  /framedb/instances/{framedb_id}:
    parameters: &framedbPath [{name: framedb_id, in: path, required: true, schema: {$ref: '#/components/schemas/FrameDBID'}}]
    get:
      operationId: seedGetMemory
      tags: [first]
      summary: Get an in-memory instance by cluster name or member ID
      responses: {'200': {$ref: '#/components/responses/SeedMemory'}, default: *failure}
    delete:
      operationId: seedRemoveMemory
      tags: [first]
      summary: Remove an in-memory instance and wait until it is gone
      description: A member ID is accepted only if the cluster has no other member.
      parameters: [{$ref: '#/components/parameters/wait'}, {$ref: '#/components/parameters/key'}]
      responses:
        '200':
          description: the state of the removal, and where the sources moved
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
      summary: Change Redis parameters on all members without a restart
      description: Send the parameters in redis_config, in config, or as top-level fields.
      parameters: [{$ref: '#/components/parameters/wait'}, {$ref: '#/components/parameters/key'}]
      requestBody: {required: true, content: {application/json: {schema: {type: object, properties: {redis_config: *redisConfig, config: *redisConfig, metadata: {type: object}}, additionalProperties: true}}}}
      responses: {'200': {$ref: '#/components/responses/SeedMemory'}, default: *failure}
  /framedb/instances/{framedb_id}/update:
    parameters: *framedbPath
    post:
      operationId: seedUpdateMemory
      tags: [first]
      summary: Alias of config
      description: Send the parameters in redis_config, in config, or as top-level fields.
      parameters: [{$ref: '#/components/parameters/wait'}, {$ref: '#/components/parameters/key'}]
      requestBody: {required: true, content: {application/json: {schema: {type: object, properties: {redis_config: *redisConfig, config: *redisConfig, metadata: {type: object}}, additionalProperties: true}}}}
      responses: {'200': {$ref: '#/components/responses/SeedMemory'}, default: *failure}
  /framedb/persistent-instances/{framedb_id}/update:
    parameters: *framedbPath
    post:
      operationId: seedUpdateStorage
      tags: [first]
      summary: Update a persistent instance and wait until the change takes effect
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
                replication: {description: "the number of TiKV servers, or the number of each kind of server", anyOf: [{type: integer, minimum: 1, maximum: 100}, {$ref: '#/components/schemas/StorageReplicas'}]}
                db_params: {$ref: '#/components/schemas/SeedStorageParameters'}
                dbParams: {$ref: '#/components/schemas/SeedStorageParameters'}
                parameters: {$ref: '#/components/schemas/SeedStorageParameters'}
                copies: {type: integer, description: 3 keeps the data on three servers of the tag}
                password: {$ref: '#/components/schemas/StoragePassword'}
      responses: {'200': {$ref: '#/components/responses/SeedStorage'}, default: *failure}
  /framedb/persistent-instances:
    get:
      operationId: seedListStorage
      tags: [first]
      summary: List the persistent instances, sorted by ID
      responses:
        '200':
          description: persistent instances
          content:
            application/json:
              schema:
                type: object
                required: [success, result]
                properties: {success: {const: true}, result: {type: array, items: {$ref: '#/components/schemas/SeedStorage'}}, data: {type: array, items: {$ref: '#/components/schemas/SeedStorage'}, description: the same as result}}
        default: *failure
    post:
      operationId: seedCreateStorage
      tags: [first]
      summary: Create a persistent instance and wait until it is ready
      description: >-
        One of node_selector, node_tag (or nodeTag) and node_id is required; they take precedence in that order. If the wait
        times out, the response is a success with the status `creating`, and creation continues.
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
      summary: Get a persistent instance
      responses: {'200': {$ref: '#/components/responses/SeedStorage'}, default: *failure}
    delete:
      operationId: seedRemoveStorage
      tags: [first]
      summary: Remove a persistent instance with its data and wait until it is gone
      parameters: [{$ref: '#/components/parameters/wait'}, {$ref: '#/components/parameters/key'}]
      responses:
        '200':
          description: the state of the removal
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
      summary: List the clusters, sorted by name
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
      description: If the wait times out, the response is a success with `status.phase` `creating`, and creation continues.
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
      summary: Get a cluster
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
      summary: Update a cluster's spec and wait until the change takes effect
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
  /v1/clusters/{name}/usage:
    parameters: *clusterPath
    get:
      operationId: getClusterUsage
      tags: [clusters]
      summary: Ask each member for its memory and its replication lag
      responses:
        '200':
          description: the members
          content:
            application/json:
              schema:
                type: array
                items:
                  type: object
                  required: [framedb_id, used_bytes, limit_bytes]
                  properties:
                    framedb_id: {type: string}
                    used_bytes: {type: integer}
                    limit_bytes: {type: integer, description: its maxmemory; 0 is none}
                    lag_bytes: {type: integer, description: "bytes of the master's writes that a replica lacks; absent for a master, and if unknown"}
                    unreachable: {type: string, description: why the query failed; the numbers are 0 then}
        default: *failure
  /v1/clusters/{name}/topology:
    parameters: *clusterPath
    get:
      operationId: getTopology
      tags: [clusters]
      summary: Ask Sentinel for the master and the replicas
      responses:
        '200': {description: topology, content: {application/json: {schema: {$ref: '#/components/schemas/Topology'}}}}
        default: *failure
  /v1/clusters/{name}/sync:
    parameters: *clusterPath
    post:
      operationId: syncCluster
      tags: [clusters]
      summary: Update the stored state of a cluster from its running members
      parameters: &local [{name: local, in: query, allowEmptyValue: true, description: "run on this agent only, without forwarding to the owner or other agents", schema: {type: string}}]
      responses: {'200': *oneCluster, default: *failure}
  /v1/clusters/{name}/failover:
    parameters: *clusterPath
    post:
      operationId: failoverCluster
      tags: [clusters]
      summary: Make another member the master, without losing an acknowledged write
      description: >-
        Writes pause for a second or two. Without `to`, Sentinel chooses among the replicas that are in sync. The response
        is sent when the new master has taken over. If that takes longer than `wait`, the status is 504.
        With `force`, the member `to` also becomes master of a cluster that waits for missing members, and the writes that it lacks are lost.
      parameters: [{$ref: '#/components/parameters/wait'}, {name: local, in: query, allowEmptyValue: true, description: "run on this agent, without forwarding to the cluster's owner", schema: {type: string}}]
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, additionalProperties: false, properties: {to: {$ref: '#/components/schemas/FrameDBID'}, force: {type: boolean}}}}}
      responses: {'200': *oneCluster, default: *failure}
  /v1/clusters/{name}/sweep:
    parameters: *clusterPath
    post:
      operationId: sweepCluster
      tags: [clusters]
      summary: Find and unlink orphaned frame keys
      description: >-
        The cluster's owner does this automatically once a minute. With dry_run the agent scans all keys once and unlinks
        nothing. Otherwise, if the scan finds orphans, it scans again after two minutes and unlinks the keys that were
        orphaned both times. Objects and other keys that do not belong to frames are never touched. More than 2 concurrent
        sweeps get 429.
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
      summary: List the clusters found in the deployment; with adopt, import unknown ones and refresh the stored state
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
      summary: List all instances with their last known roles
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
      summary: Resolve a FrameDB ID to its URL and its current role
      description: >-
        A cluster name resolves to its master. The role comes from Sentinel. If no Sentinel responds within a second, the
        role is the last known one, health is `unreachable`, and reason explains why. `socket` is set if the instance runs
        on the responding agent's node.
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
      summary: List the persistent instances, sorted by ID
      parameters: *blocking
      responses:
        '200':
          description: persistent instances
          headers: *indexed
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/PersistentInstance'}}}}
        default: *failure
    post:
      operationId: createStorage
      tags: [storage]
      summary: Create a persistent instance and wait until it is ready
      description: If the wait times out, the response is a success with `status.phase` `creating`, and creation continues.
      parameters: *mutating
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/CreateStorage'}}}}
      responses:
        '201': {description: the persistent instance, content: {application/json: {schema: {$ref: '#/components/schemas/PersistentInstance'}}}}
        default: *failure
  /v1/storage/{framedb_id}:
    parameters: *framedbPath
    get:
      operationId: getStorage
      tags: [storage]
      summary: Get a persistent instance
      parameters: *blocking
      responses:
        '200': &oneStorage
          description: the persistent instance
          headers: *indexed
          content: {application/json: {schema: {$ref: '#/components/schemas/PersistentInstance'}}}
        default: *failure
    patch:
      operationId: updateStorage
      tags: [storage]
      summary: Update a persistent instance or its password, and wait until the change takes effect
      parameters: *mutating
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/UpdateStorage'}}}}
      responses: {'200': *oneStorage, default: *failure}
    delete:
      operationId: removeStorage
      tags: [storage]
      summary: Remove a persistent instance with its data and wait until it is gone
      parameters: &removingStorage
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/key'}
        - {name: keep_data, in: query, schema: {type: boolean}, description: "leave a bucket's folder, its bodies and its external tables where they are; it also ends a removal that cannot reach them"}
      responses: {'200': *oneStorage, default: *failure}
  /v1/storage/{framedb_id}/move:
    parameters: *framedbPath
    post:
      operationId: moveStorage
      tags: [storage]
      summary: Replace one of an instance's three copies, or move a bucket with one copy, and wait until that has ended
      parameters: *mutating
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/MoveStorage'}}}}
      responses: {'200': *oneStorage, default: *failure}
  /v1/buckets:
    get:
      operationId: listBuckets
      tags: [storage]
      summary: List the buckets with their bytes, sorted by name
      description: A bucket that does not answer within three seconds has `unreachable` instead of `bytes`.
      responses:
        '200': &someBuckets
          description: buckets
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Bucket'}}}}
        default: *failure
    post:
      operationId: createBucket
      tags: [storage]
      summary: Create a bucket, or one on each node of a tag, and wait until they are ready
      description: If the wait times out, the response is a success with `status.phase` `creating`, and creation continues.
      parameters: *mutating
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/CreateBucket'}}}}
      responses:
        '201':
          description: the buckets
          content:
            application/json:
              schema:
                type: object
                required: [buckets]
                properties:
                  buckets: {type: array, items: {$ref: '#/components/schemas/Bucket'}}
                  existing: {type: array, items: {type: string}, description: the members that the set had already}
                  skipped: {type: array, items: {type: string}, description: 'the nodes of the tag that are down, draining, ephemeral or of the control plane'}
        default: *failure
  /v1/buckets/{name}:
    parameters:
      - {name: name, in: path, required: true, description: a bucket or a set of buckets, schema: {$ref: '#/components/schemas/FrameDBID'}}
    get:
      operationId: getBucket
      tags: [storage]
      summary: Get a bucket, or the members of a set
      responses: {'200': *someBuckets, default: *failure}
    patch:
      operationId: updateBucket
      tags: [storage]
      summary: Update a bucket or the members of a set, and wait until the change takes effect
      parameters: *mutating
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/UpdateBucket'}}}}
      responses: {'200': *someBuckets, default: *failure}
    delete:
      operationId: removeBucket
      tags: [storage]
      summary: Remove a bucket or the members of a set with their objects, and wait until they are gone
      parameters: *removingStorage
      responses: {'200': *someBuckets, default: *failure}
  /v1/buckets/{name}/adopt:
    parameters:
      - {name: name, in: path, required: true, description: the name that the bucket has had, schema: {$ref: '#/components/schemas/FrameDBID'}}
    post:
      operationId: adoptBucket
      tags: [storage]
      summary: Make a bucket of its folder below a node's bodies_dir
      description: >-
        It takes over a bucket with that folder's identity if that one's node is down, and refuses one that is live elsewhere.
        A refused request changes nothing, and a repeated one is harmless. It needs data format 7.
      parameters:
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/key'}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                node: {$ref: '#/components/schemas/NodeName'}
                identity: {type: string, description: chooses among several folders of the name}
                size: {type: string, description: 'replaces the size that the bucket had; required for a folder of data format 6'}
                password: {type: string, description: "that of an external database's user"}
                single: {type: boolean, description: takes the bucket out of its set}
                rebuild: {type: boolean, description: makes a new database from the records of the bodies}
      responses:
        '200':
          description: the bucket, and the path of its folder
          content:
            application/json:
              schema:
                type: object
                required: [bucket, folder]
                properties:
                  bucket: {$ref: '#/components/schemas/Bucket'}
                  folder: {type: string}
                  former_expire: {$ref: '#/components/schemas/ExpiryRules'}
                  last_rebuild:
                    type: object
                    description: The last rebuild of the folder that has ended. A request without rebuild gets it too, once the bucket is ready.
                    required: [objects, bytes, left_out, strays, stray_bytes]
                    properties:
                      objects: {type: integer, description: objects in the new database}
                      bytes: {type: integer}
                      left_out: {type: integer, description: 'files that are missing, have the wrong size, or have no usable record'}
                      first_left_out:
                        type: array
                        items: {type: object, required: [path, why], properties: {path: {type: string}, key: {type: string}, why: {type: string}}}
                      strays: {type: integer, description: files that belong to no object; they are kept}
                      stray_bytes: {type: integer}
                      former_database: {type: string, description: the folder in which the former database is kept}
                      salvage:
                        type: object
                        description: What was read from the former database, which alone has the objects up to 128 KiB. Without this field, they are all gone.
                        required: [finished, objects, lost, bare]
                        properties:
                          finished: {type: string, format: date-time}
                          objects: {type: integer, description: objects that were copied}
                          lost: {type: integer, description: objects whose bytes cannot be read}
                          first_lost: {type: array, items: {type: string}, description: 'up to 1,000 of their keys'}
                          lost_digests: {type: object, additionalProperties: {type: string}, description: 'by key, a hash of the checksum and the metadata of those whose metadata could be read'}
                          bare: {type: integer, description: 'copied objects that have lost their content type, metadata and expiry'}
                          first_bare: {type: array, items: {type: string}, description: 'up to 1,000 of their keys'}
                          incomplete: {type: string, description: 'why further objects may be lost, whose keys are unknown'}
        default: *failure
  /v1/buckets/{name}/check:
    parameters:
      - {name: name, in: path, required: true, description: a bucket or a set of buckets, schema: {$ref: '#/components/schemas/FrameDBID'}}
    post:
      operationId: checkBucket
      tags: [storage]
      summary: Read all objects of a bucket or a set, and name those that are damaged
      description: >-
        Lines of progress come first, as for a backup. The last line has `result`, with a report for each bucket, or `failure`.
        Damage is no failure of the request. The check ends if the client disconnects.
      parameters:
        - {name: quick, in: query, schema: {type: boolean}, description: 'only look whether each file is there with its size, and mark nothing'}
      responses:
        '200': {description: 'lines, each a BucketCheckLine', content: {application/x-ndjson: {schema: {$ref: '#/components/schemas/BucketCheckLine'}}}}
        default: *failure
  /v1/buckets/{name}/warm:
    parameters:
      - {name: name, in: path, required: true, description: a bucket, schema: {$ref: '#/components/schemas/FrameDBID'}}
    post:
      operationId: warmObjects
      tags: [objects]
      summary: Fetch objects into the cache of a node, or of each node of a tag
      description: >-
        Lines of progress come first, as for a backup. The last line has `result`, with a report for each node, or `failure`.
        A node that lacks objects is no failure of the request, so check `missing` and `incomplete`. Objects of up to 128 KiB
        are not cached. The work ends if the client disconnects, and a repeated request fetches only what is missing.
      parameters:
        - {name: key, in: query, schema: {type: string}, description: 'one object; if it is empty or ends with a slash, all objects with that prefix'}
        - {name: node, in: query, schema: {type: string}, description: "the node; the default is the asked agent's"}
        - {name: node_tag, in: query, schema: {type: string}, description: 'each node with this tag, in place of `node`'}
      responses:
        '200': {description: 'lines, each a WarmLine', content: {application/x-ndjson: {schema: {$ref: '#/components/schemas/WarmLine'}}}}
        default: *failure
  /v1/buckets/{name}/watch:
    parameters:
      - {name: name, in: path, required: true, description: a bucket, schema: {$ref: '#/components/schemas/FrameDBID'}}
    get:
      operationId: watchObjects
      tags: [objects]
      summary: Wait for the objects that are put below a prefix
      description: >-
        Each object that is put and still exists is reported at least once. Deletes and linked files are not. Repeat the request
        with the answer's `cursor`, also after an empty answer. Without `after` it does not wait. More than 256 concurrent
        requests get 429. A damaged cursor, or that of another prefix, gets `invalid_argument`. A new watch may get `disk_full`.
      parameters:
        - {name: prefix, in: query, schema: {type: string}}
        - {name: after, in: query, schema: {type: string}, description: 'a cursor from a watch of this prefix; without one, the watch begins now'}
        - {name: existing, in: query, schema: {type: boolean}, description: 'without `after`, begin with the objects that exist'}
        - {name: wait, in: query, schema: {type: string, default: 20s}, description: how long to wait for an object}
      responses:
        '200': {description: the next objects, content: {application/json: {schema: {$ref: '#/components/schemas/WatchPage'}}}}
        default: *failure
  /v1/buckets/{name}/links:
    parameters:
      - {name: name, in: path, required: true, description: a bucket or a set of buckets, schema: {$ref: '#/components/schemas/FrameDBID'}}
    post:
      operationId: createLink
      tags: [storage]
      summary: Show existing files as a read-only folder of a bucket, without a copy
      description: >-
        It creates a missing bucket, and replaces a link of the same folder. The first scan runs in the background; to wait for it,
        scan with `if_new`. A refused request creates nothing. It needs data format 7.
      parameters: *mutating
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/LinkSpec'}}}
      responses:
        '201':
          description: the link of each bucket
          content:
            application/json:
              schema:
                type: object
                required: [links]
                properties:
                  links: {type: array, items: {$ref: '#/components/schemas/Link'}}
                  new_bucket: {$ref: '#/components/schemas/Bucket'}
        default: *failure
    delete:
      operationId: removeLink
      tags: [storage]
      summary: Remove a link; its files and the results of its jobs stay
      parameters: [{name: folder, in: query, required: true, schema: {type: string}}]
      responses:
        '200': {description: the removed link of each bucket, content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Link'}}}}}
        default: *failure
  /v1/buckets/{name}/scan:
    parameters:
      - {name: name, in: path, required: true, description: a bucket or a set of buckets, schema: {$ref: '#/components/schemas/FrameDBID'}}
    post:
      operationId: scanLinks
      tags: [storage]
      summary: Find the new, changed and deleted files of links
      description: >-
        Lines of progress come first, as for a backup. The last line has `result`, with the state of each link, or `failure`.
        An unavailable link is no failure of the request. The scan ends if the client disconnects.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                folder: {type: string, description: 'selects the links in it, or a part of one; by default all'}
                force: {type: boolean, description: 'accepts an origin that looks like a missing mount, and needs the role admin'}
                if_new: {type: boolean, description: answers with the last scan if the link has had one since it was made or changed}
                selection: {type: object, description: 'the kind, include and exclude of a job on the folder; it changes only the answer'}
      responses:
        '200':
          description: lines
          content:
            application/x-ndjson:
              schema:
                type: object
                properties:
                  progress: {type: object, description: the files and bytes so far}
                  result: {type: array, items: {$ref: '#/components/schemas/Link'}}
                  failure: {type: object}
        default: *failure
  /v1/origins/check:
    post:
      operationId: checkOrigin
      tags: [storage]
      summary: Check that this agent may and can read the origin of a link
      parameters: [{name: fingerprint, in: query, description: "for other agents: answer with hashes that tell whether two nodes see the same directory", schema: {type: boolean}}]
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/LinkSpec'}}}
      responses:
        '200': {description: it can, content: {application/json: {schema: {type: object, properties: {local: {type: string}, remote: {type: boolean}, samples: {type: array, items: {type: string}}}}}}}
        default: *failure
  /v1/origins/loan:
    post:
      operationId: lendKeys
      tags: [storage]
      summary: Lend the personal agent AWS credentials for a URL, while the connection lasts
      description: 'The program `framedb` calls it through the socket, with the header `Upgrade: framedb-key-loan`. The credentials serve the requests whose header `Framedb-Caller` names that program. Any other agent refuses it.'
      responses:
        '101': {description: the connection is upgraded}
        default: *failure
  /v1/directories:
    get:
      operationId: findDirectory
      tags: [storage]
      summary: Find the bucket of a directory of this agent's node
      parameters:
      - {name: path, in: query, required: true, description: 'absolute and without symbolic links, or s3://BUCKET/PREFIX/', schema: {type: string}}
      - {name: file_id, in: query, description: 'DEVICE:INODE of the directory; fail unless the agent sees the same', schema: {type: string}}
      - {name: files, in: query, description: a pattern for the requests about a job, schema: {type: string}}
      responses:
        '200': &oneDirectory
          description: the directory's bucket
          content:
            application/json:
              schema:
                type: object
                required: [path, bucket, folder]
                properties:
                  path: {type: string}
                  bucket: {$ref: '#/components/schemas/FrameDBID'}
                  folder: {type: string, description: "the link that shows the directory's files", examples: [d/]}
                  files: {type: string, description: that of the request}
        default: *failure
    post:
      operationId: linkDirectory
      tags: [storage]
      summary: Give a directory of this agent's node a bucket and a link, unless it has them
      description: The agent must be allowed to link the directory. It waits for a new bucket as a request for a link does.
      parameters:
      - {$ref: '#/components/parameters/key'}
      - {$ref: '#/components/parameters/wait'}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [path, file_id]
              additionalProperties: false
              properties:
                files: {type: string, description: 'the pattern of the only files that are needed; a new link then waits for a job to scan it'}
                path: {type: string, description: 'absolute and without symbolic links, or s3://BUCKET/PREFIX/'}
                file_id: {type: string, description: 'DEVICE:INODE of the directory, in decimal; fail unless the agent sees the same. A URL ignores it'}
                moved_from: {type: string, description: 'the former path, whose bucket the directory keeps, as do the directories below it'}
      responses: {'200': *oneDirectory, default: *failure}
  /v1/ingestions:
    get:
      operationId: listIngestions
      tags: [ingestions]
      summary: List the configured ingestion settings, sorted by source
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
      summary: Get a source's ingestion settings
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
      summary: Create or replace a source's ingestion settings
      parameters:
      - {$ref: '#/components/parameters/key'}
      - {name: modify_index, in: query, description: 'fail with 412 unless the stored settings have this index; 0 expects none', schema: {type: integer, minimum: 0}}
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/IngestionSpec'}}}}
      responses: {'200': *oneIngestion, default: *failure}
    delete:
      operationId: deleteIngestion
      tags: [ingestions]
      summary: Reset a source's ingestion settings to the defaults
      parameters: &ingestionKey [{$ref: '#/components/parameters/key'}]
      responses: {'200': *oneIngestion, default: *failure}
  /v1/ingestions/{source}/record:
    parameters: [{name: source, in: path, required: true, schema: {$ref: '#/components/schemas/SourceID'}}]
    put:
      operationId: startRecording
      tags: [ingestions]
      summary: Start or change a source's recording, and keep its other settings
      parameters: *ingestionKey
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              description: a field that is left out stays as it is; a new recording requires `instance`
              properties:
                instance: {$ref: '#/components/schemas/FrameDBID'}
                keep_ms: {type: integer, minimum: 0, description: the lifetime of the recording; 24 hours for a new one}
      responses: {'200': *oneIngestion, default: *failure}
    delete:
      operationId: stopRecording
      tags: [ingestions]
      summary: End a source's recording, and keep its other settings and what is stored
      parameters: *ingestionKey
      responses: {'200': *oneIngestion, default: *failure}
  /v1/cameras:
    get:
      operationId: listCameras
      tags: [cameras]
      summary: List the cameras with their states, sorted by source
      responses:
        '200': {description: cameras, content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Camera'}}}}}
        default: *failure
  /v1/cameras/{source}:
    parameters: [{name: source, in: path, required: true, schema: {$ref: '#/components/schemas/SourceID'}}]
    post:
      operationId: addCamera
      tags: [cameras]
      summary: Map a source with groups, give it a camera, and wait for its first picture
      description: >-
        It creates a cluster if the deployment has none. A camera that sends no picture stays, and `status` has the cause.
        Repeating the request changes nothing. Without a token, only the unix socket and loopback may add or update a camera.
      parameters: &cameraChange
      - {$ref: '#/components/parameters/key'}
      - {name: wait, in: query, description: how long to wait for a picture; default 20s, schema: {type: string}}
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/AddCamera'}}}}
      responses:
        '201': &oneCamera {description: the camera, content: {application/json: {schema: {$ref: '#/components/schemas/Camera'}}}}
        default: *failure
    patch:
      operationId: updateCamera
      tags: [cameras]
      summary: Change the named settings of a camera, and wait for a picture
      parameters: *cameraChange
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/CameraSettings'}}}}
      responses: {'200': *oneCamera, default: *failure}
    delete:
      operationId: removeCamera
      tags: [cameras]
      summary: Stop a camera and unmap its source; its recording stays
      description: A source that a queue or a directory feeds too stays mapped.
      responses: {'200': *oneCamera, default: *failure}
  /v1/ingestions/{source}/compare:
    parameters: [{name: source, in: path, required: true, schema: {$ref: '#/components/schemas/SourceID'}}]
    post:
      operationId: compareCamera
      tags: [ingestions]
      summary: Tell whether a source's camera has this URL and login
      description: It changes nothing. Without a token, only the unix socket and loopback may ask.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [url]
              additionalProperties: false
              properties:
                record: {type: boolean, description: compare with `record.url` instead}
                url: {type: string, maxLength: 1000, description: the whole URL}
                login: {type: string, description: 'user:password, unescaped'}
      responses:
        '200':
          description: the result, which is false for a source without a camera
          content: {application/json: {schema: {type: object, required: [same], properties: {same: {type: boolean}}}}}
        default: *failure
  /v1/ingest:
    get:
      operationId: ingestStatus
      tags: [ingest]
      summary: Get the state of this agent's ingest queues and inputs
      parameters: [{name: source, in: query, description: only this source, schema: {$ref: '#/components/schemas/SourceID'}}]
      responses:
        '200': {description: the current state, content: {application/json: {schema: {$ref: '#/components/schemas/IngestStatus'}}}}
        default: *failure
  /v1/ingest/{source}:
    parameters:
    - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/SourceID'}}
    post:
      operationId: ingestFrames
      tags: [ingest]
      summary: Ingest frames
      description: |
        The agent writes the frames to the source's targets in arrival order. While a target is down or slow, it spools them to
        disk. The result's `level` is then `durable`, and no retry is needed. Content-Type selects the format of the body:

        - `image/*` or `application/octet-stream`: one frame in one size. With `size`, the body is stored unchanged. Without it, the
          body must be a picture (JPEG, PNG, WebP, GIF, PNM, BMP), which determines the size.
        - `multipart/form-data` or `multipart/mixed`: a batch of up to 1,000 frames. Each part is one size of a frame and is named
          `[<frame>/]<size>`. Parts with the same <frame> form one frame; <frame> is its frame key or an arbitrary label. <size> is
          `<width>x<height>` or `auto`. A part with no name or another name, such as `file`, is a separate frame with the picture's
          size. A body above 16 MiB is ingested while it arrives, so send the parts of a frame consecutively.
        - `application/x-framedb-frames`: a stream of frames. Each has the header length and the data length (4 bytes each, big
          endian), a JSON header (`{"frame", "id", "count", "ttl_ms", "time", "format", "meta", "sizes": [{"size", "bytes"}, ...]}`;
          only `sizes` is required, `time` is RFC 3339, and `meta` is any JSON value), and the data of its sizes in order.
        - `multipart/x-mixed-replace` or `video/*` (MJPEG): a stream of pictures, as cameras and video tools send it. Data between
          pictures is skipped. A corrupt or truncated picture gets an error result.

        Without Content-Type, or with curl's default `application/x-www-form-urlencoded`, the format is detected from the body.
        With `size` or `frame`, the body is one frame whatever its bytes and its type. Only the types of a batch, a stream of frames
        and MJPEG are then refused.

        For a single frame or a batch, the response is sent when all frames have a result. It is 200 if at least one frame was
        accepted, and otherwise one frame's failure. A stream gets one line per frame, in order, and a final line with `end`, which
        has `error` if the stream could not be read completely. Without that line the response was truncated: resend the frames
        that have no result. For `application/x-framedb-frames`, lines are sent during the stream. For pictures they are sent at the
        end, unless the request accepts `application/x-ndjson`. A client that requests lines must read them, or its operating
        system may discard the last frames. Unread lines never block ingestion. Beyond a limit (16 KiB for a body of unknown length,
        otherwise 256 KiB) the remaining frames get no line, and `omitted` in `end` counts them.

        A retry stores no duplicates if each frame has a key or an ID. The ID is the Idempotency-Key plus the position in a batch,
        or the frame's own `id` in a stream. The same ID with different bytes is a different frame. 429 means that memory or the
        spool is full, and 507 (`disk_full`) that the disk has no space for the frame. Both are temporary and have Retry-After.
        A stream may stall for 2 minutes, any other body for 1 minute. If memory fills during a batch, its remaining frames
        get the error `overloaded`.

        A photo that contains several pictures, such as a phone's HDR photo, is one frame. Meta needs a source with `groups`.
        A TTL works only for encoded pictures and bgr24. In a persistent instance, time and format become the object's metadata.
      parameters:
      - {name: ack, in: query, description: "acknowledgement level: received, master, replicated:<n> or durable; default: the source's setting, or else the master and half of the members as replicas", schema: {type: string, examples: [master, 'replicated:1', durable]}}
      - {name: spool, in: query, description: "false keeps frames off the agent's disk: while a target is down, slow or full, they fail with a temporary error, as do the later frames of the request; received and durable then mean the default", schema: {type: boolean, default: true}}
      - {name: frame, in: query, description: "key of a single frame, <source>?<updates>?<restarts>__<n>, percent-encoded; default: assigned by the agent", schema: {type: string}}
      - {name: size, in: query, description: "size of a single frame, <width>x<height>", schema: {type: string}}
      - {name: count, in: query, description: "reference count of each frame; default: the source's setting; not allowed with streams", schema: {type: integer, minimum: 0}}
      - {name: ttl_ms, in: query, description: time after which an unacknowledged frame expires; not allowed with streams, schema: {type: integer, minimum: 0, maximum: 31622400000}}
      - {name: time, in: query, description: "when each frame was taken; default: its arrival at the agent; not allowed with streams", schema: {type: string, format: date-time}}
      - {name: format, in: query, description: "an ffmpeg format name such as bgr24, if the first bytes do not identify the format; not allowed with streams", schema: {type: string}}
      - {name: X-Framedb-Frame-Meta, in: header, description: "the writer's own data for consumer groups: JSON of at most 4 KiB, in UTF-8; a part of a batch may have its own; not allowed with streams", schema: {type: string}}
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
          description: the result of each frame, in order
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
      - {name: after, in: query, description: the last source of the previous page, schema: {type: string}}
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
      summary: Get a source's mappings and the addresses of their clusters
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
      summary: Move a mapping to another cluster on its tag, replace its metadata, or set whether it is placed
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
  /v1/balance:
    get:
      operationId: planBalance
      tags: [sources]
      summary: List the fewest moves of placed sources that make node tags even
      description: It changes nothing. Make each move with updateMapping.
      parameters:
      - {name: node_tag, in: query, description: "default: all tags", schema: {$ref: '#/components/schemas/NodeTag'}}
      - {name: complete, in: query, description: "answer 409 if a tag would stay uneven, because a cluster of a node that is not drained takes no sources now", schema: {type: boolean}}
      responses:
        '200': {description: the moves, content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Move'}}}}}
        default: *failure
  /v1/frames/{source}:
    parameters: *sourcePath
    get:
      operationId: listFrames
      tags: [frames]
      summary: Frames of a source in the order of their keys, a page at a time
      description: Intended for inspection and repair. It scans all keys of the cluster. More than 2 concurrent listings get 429.
      parameters:
      - &nodeTagQuery {name: node_tag, in: query, description: "selects the mapping; default: one on the agent's node, or else the first", schema: {$ref: '#/components/schemas/NodeTag'}}
      - {name: cursor, in: query, description: the value of next from the previous page, schema: {type: string}}
      - {name: limit, in: query, description: maximum number of results, schema: {type: integer, minimum: 1, maximum: 10000, default: 100}}
      responses:
        '200': {description: a page, content: {application/json: {schema: {$ref: '#/components/schemas/FramePage'}}}}
        default: *failure
  /v1/frames/{source}/picture:
    parameters: *sourcePath
    get:
      operationId: framePicture
      tags: [frames]
      summary: Get a thumbnail of a frame, by default the newest
      description: >-
        JPEG, PNG, WebP, GIF, PNM, BMP and raw pixels are turned upright and scaled down to a JPEG of at most 3840 rows. A
        picture that is small enough, and that browsers show correctly, is returned unchanged. Other formats, such as H.264,
        and pictures whose pixels would take more than 160 MiB get 409 `conflict`. Thumbnails are made one at a time.
      parameters:
      - *nodeTagQuery
      - {name: frame, in: query, description: '<source>?<updates>?<restarts>__<n>, percent-encoded; else the newest one', schema: {type: string}}
      - {name: width, in: query, description: maximum width in pixels, schema: {type: integer, minimum: 16, maximum: 3840, default: 320}}
      - {name: boxes, in: query, description: "if the newest frame's meta has `boxes`, answer with a form of `picture`, `meta` and the largest `size`", schema: {type: boolean}}
      - {name: If-None-Match, in: header, description: the ETag of the picture that the caller has, schema: {type: string}}
      responses:
        '200':
          description: the picture
          headers:
            ETag: {schema: {type: string}}
            X-Framedb-Frame: {description: the name of the frame, schema: {type: string}}
          content: {image/*: {schema: {type: string, contentMediaType: image/jpeg}}, multipart/form-data: {schema: {type: object}}}
        '304': {description: there is no newer one}
        default: *failure
  /v1/frames/{source}/recent:
    parameters: *sourcePath
    get:
      operationId: recentFrames
      tags: [frames]
      summary: List a source's frames in memory, newest first
      description: >-
        Cheap for sources with `groups`, whose frames are announced. For others it scans all keys of the cluster, like
        listFrames.
      parameters:
      - *nodeTagQuery
      - {name: limit, in: query, description: maximum number of results, schema: {type: integer, minimum: 1, maximum: 1000, default: 100}}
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
      description: >-
        Returns 429 if too many frames are in transit. After the first 10 s, a client that averages less than 512 KiB/s is
        disconnected.
      parameters:
      - *nodeTagQuery
      - &previousCluster {name: cluster, in: query, description: "another cluster of the mapping's node tag, for frames that stayed behind when the source moved", schema: {type: string}}
      - {name: local, in: query, description: "the ID in the descriptor of a local source's frame, for a caller that has read it; others need not give it", schema: {type: string}}
      - &jpegFormat {name: format, in: query, description: 'send raw pixels as `image/jpeg`, as an `Accept` that names images or a `User-Agent` of ffmpeg does; other data that is no JPEG gets 409', schema: {enum: [jpeg]}}
      - {name: holder, in: query, description: "with local: the descriptor's node; default: this one", schema: {type: string}}
      responses:
        '200':
          description: the bytes
          headers:
            X-Framedb-Format:
              description: the format that the writer named, unless it is bgr24 or the data is a picture with a header; `unknown` if its name is not 1 to 8 lower-case letters and digits
              schema: {type: string}
          content: {application/octet-stream: {schema: {type: string, contentMediaType: application/octet-stream}}}
        default: *failure
  /v1/frames/{source}/{frame}/{size}:
    parameters:
    - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/SourceID'}}
    - {name: frame, in: path, required: true, description: '<source>?<updates>?<restarts>__<n>, percent-encoded', schema: {type: string}}
    - {name: size, in: path, required: true, description: '<width>x<height>', schema: {type: string, pattern: '^[A-Za-z0-9][-A-Za-z0-9.]{0,63}$'}}
    put:
      operationId: putFrame
      tags: [frames]
      summary: Atomically store one size of a frame and set its reference count
      description: >-
        Returns 429, even during the upload, if too many frames are in transit. After the first 10 s, a client that averages
        less than 512 KiB/s is disconnected.
      parameters:
      - *nodeTagQuery
      - {name: count, in: query, description: "reference count; default: the mapping's ref_count, or else 1", schema: {type: integer, minimum: 1, maximum: 2147483648}}
      - {name: time, in: query, description: when the frame was taken, schema: {type: string, format: date-time}}
      - {name: format, in: query, description: "an ffmpeg format name such as bgr24, if the first bytes do not identify the format", schema: {type: string}}
      - {name: X-Framedb-Frame-Meta, in: header, description: "the writer's own data for consumers: JSON of at most 4 KiB, in UTF-8", schema: {type: string}}
      - &replicaAck
        name: ack
        in: query
        description: >-
          By default, a write waits for half of the cluster's members as replicas, and a decrement for none. `master` waits for no
          replica, and `replicated:n` for at least n. 503 with the field `replicas` means that only the master is known to have
          the write. A retry waits again.
        schema: {type: string}
      - &replicaWait {name: wait, in: query, description: 'how long to wait for replicas: at most 10s, which is the default without ack; 3s with replicated:n', schema: {type: string}}
      requestBody: {required: true, content: {application/octet-stream: {schema: {type: string, contentMediaType: application/octet-stream}}}}
      responses:
        '201': {description: what was stored, content: {application/json: {schema: {$ref: '#/components/schemas/PutFrame'}}}}
        default: *failure
  /v1/frames/{source}/decr:
    parameters: *sourcePath
    post:
      operationId: decrementFrames
      tags: [frames]
      summary: Atomically decrement reference counts; at zero, the count and the data are deleted
      description: >-
        Within ten minutes, repeating a batch with the same source, node_tag and Idempotency-Key changes nothing and returns
        the first result. A different batch with the same key is applied separately.
      parameters:
      - {$ref: '#/components/parameters/key'}
      - *previousCluster
      - *replicaAck
      - *replicaWait
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/DecrementFrames'}}}}
      responses:
        '200':
          description: the result for each frame, in request order
          headers: &replicaHeaders
            X-Framedb-Replicas: {description: 'at least so many replicas have the write; an agent that ignores `ack` omits it', schema: {type: integer}}
          content:
            application/json:
              schema: {type: object, required: [results], properties: {results: {type: array, items: {$ref: '#/components/schemas/Decremented'}}}}
        default: *failure
  /v1/frames/{source}/retain:
    parameters: *sourcePath
    post:
      operationId: retainFrames
      tags: [frames]
      summary: Atomically increment reference counts, for a consumer that joined late
      description: >-
        Only counts above zero are incremented; a frame that is deleted or being deleted is `missing`. The Idempotency-Key
        works as for decr. The request fails when memory is full.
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
          description: the result for each frame, in request order
          content:
            application/json:
              schema: {type: object, required: [results], properties: {results: {type: array, items: {$ref: '#/components/schemas/Used'}}}}
        default: *failure
  /v1/recordings/{source}:
    parameters: *sourcePath
    get:
      operationId: getRecording
      tags: [recordings]
      summary: Get a period of a source's recording as MP4
      description: >-
        Gaps are skipped. A camera's video is copied, from the keyframe before `from`; recorded frames are encoded as H.264.
        An empty period gets 404, which names the nearest recording. A period in which the encoding changes, or with `upright` the rotation, gets 409 `conflict`,
        as does an agent without ffmpeg. After a later error the agent closes the connection without the last chunk.
        An agent sends four videos at a time.
      parameters:
      - &recordingFrom {name: from, in: query, required: true, description: 'RFC 3339, an age such as -5m, or a time of day in UTC', schema: {type: string}}
      - &recordingTo {name: to, in: query, description: 'the end, in the same forms; default none', schema: {type: string}}
      - &recordingWait {name: wait, in: query, description: 'wait until `to` is recorded, for at most a minute after it; it may be ten minutes ahead', schema: {type: boolean}}
      - &recordingPartial {name: partial, in: query, description: 'send what there is, also if a silent instance may hold a part of the period; otherwise that gets 503', schema: {type: boolean}}
      - &recordingUpright {name: upright, in: query, description: "turn a camera's video by the `rotate` that it was recorded with", schema: {type: boolean}}
      responses:
        '200':
          description: a fragmented MP4
          headers: &recordingHeaders
            X-Framedb-Answer: {description: 'the ID by which `/cut` says why the answer was cut off', schema: {type: string}}
            X-Framedb-Covers: {description: 'JSON with the true `from` and `to`, the first 50 `gaps`, the number of `more_gaps`, `pending`, `unreachable` and `upright`', schema: {type: string}}
            X-Framedb-Unreachable: {description: 'the persistent instances that did not answer, separated by commas', schema: {type: string}}
          content: {video/mp4: {schema: {type: string, contentMediaType: video/mp4}}}
        default: *failure
  /v1/recordings/{source}/frames:
    parameters: *sourcePath
    get:
      operationId: getRecordedFrames
      tags: [recordings]
      summary: Get the frames of a period of a source's recording
      description: >-
        Recorded frames keep their time and meta, and their bytes unless `size` or `pixels` differ. A camera's video is decoded, and then
        counts as one of the agent's four videos. The errors are those of the MP4.
      parameters:
      - *recordingFrom
      - *recordingTo
      - *recordingWait
      - *recordingPartial
      - *recordingUpright
      - {name: fps, in: query, description: at most so many frames a second; default all, schema: {type: number}}
      - {name: size, in: query, description: 'such as 640x360; default as recorded', schema: {type: string}}
      - {name: pixels, in: query, description: 'default as recorded, and jpeg for what is decoded', schema: {type: string, enum: [jpeg, bgr24]}}
      responses:
        '200':
          description: a stream of frames, as ingestion reads it
          headers: *recordingHeaders
          content: {application/x-framedb-frames: {schema: {type: string, contentMediaType: application/x-framedb-frames}}}
        default: *failure
  /v1/recordings/{source}/ranges:
    parameters: *sourcePath
    get:
      operationId: listRecording
      tags: [recordings]
      summary: List the ranges and gaps of a source's recording, in all persistent instances
      description: An empty period gets 404, which names the nearest recording, or 503 if an instance has not answered.
      parameters:
      - {name: from, in: query, description: 'RFC 3339, an age such as -5m, or a time of day in UTC; default none', schema: {type: string}}
      - *recordingTo
      - *recordingWait
      - {name: segments, in: query, description: also list the objects, schema: {type: boolean}}
      responses:
        '200': {description: the recording, content: {application/json: {schema: {$ref: '#/components/schemas/Recording'}}}}
        default: *failure
  /v1/recordings/{source}/results:
    parameters: *sourcePath
    get:
      operationId: getResults
      tags: [recordings]
      summary: Stream the recorded results of a stage's source, one on each line
      description: >-
        Each line has `time`, `source`, `origin`, `origin_id` and `meta`. The gaps in the header X-Framedb-Covers are the periods
        in which the stage finished no frame, or results were lost. An error after the first bytes closes the connection.
      parameters:
      - &resultsFrom {name: from, in: query, description: 'RFC 3339, an age such as -5m, or a time of day in UTC', schema: {type: string}}
      - *recordingTo
      - *recordingWait
      - *recordingPartial
      - {name: label, in: query, description: only the results whose meta or one of whose boxes has this label, schema: {type: string}}
      - {name: live, in: query, description: "only the stage's own results, without those of the job of its name", schema: {type: boolean}}
      responses:
        '200': {description: the results, content: {application/x-ndjson: {schema: {type: string}}}}
        default: *failure
  /v1/recordings/{source}/jobs:
    parameters: *sourcePath
    get:
      operationId: getRecordingJobs
      tags: [recordings]
      summary: Say in which buckets a job on a source's recording runs, and which jobs have results for it
      description: The source may have * for any text, as in `gate-*`. The answer repeats `from` and `to` in RFC 3339.
      parameters: [*resultsFrom, *recordingTo]
      responses:
        '200':
          description: the places
          content:
            application/json:
              schema:
                type: object
                required: [buckets]
                properties:
                  from: {type: string, format: date-time}
                  to: {type: string, format: date-time}
                  buckets: {type: array, items: {type: string}, description: the buckets and sets that have or get its segments or results}
                  others: {type: array, items: {type: string}, description: such instances that are not buckets}
                  current: {type: array, items: {type: string}, description: those of both kinds that record it now}
                  results: {type: array, items: {type: string}, description: "the sources that have a job's results, such as people.gate"}
                  unreachable: {type: array, items: {type: string}}
        default: *failure
  /v1/recordings/{source}/cut:
    parameters: *sourcePath
    get:
      operationId: getRecordingCut
      tags: [recordings]
      summary: Say why an answer with a recording was cut off
      description: Ask the agent that has sent the answer. It remembers its last 256 causes. For any other answer, `cause` is empty. `code` is that of the error, and `conflict` means that the period is at fault.
      parameters:
      - {name: answer, in: query, required: true, description: the header X-Framedb-Answer of that answer, schema: {type: string}}
      responses:
        '200': {description: the cause, content: {application/json: {schema: {type: object, required: [cause], properties: {cause: {type: string}, code: {type: string}}}}}}
        default: *failure
  /v1/recordings/{source}/marks:
    parameters: *sourcePath
    get:
      operationId: getResultMarks
      tags: [recordings]
      summary: Say when a stage's source has results, for a timeline
      description: It needs `from` and `to`.
      parameters: [*resultsFrom, *recordingTo]
      responses:
        '200':
          description: the marks
          content:
            application/json:
              schema:
                type: object
                required: [results, all, labels, gaps]
                properties:
                  results: {type: integer}
                  all: &marks {type: array, items: {type: integer}, description: 'the first result in each thousandth of the period, in milliseconds since 1970'}
                  labels: {type: object, additionalProperties: *marks, description: the first 200 labels}
                  pending: {type: object, properties: {from: {type: string}, to: {type: string}}, description: the part of the period whose results are not stored yet}
                  unreachable: {type: array, items: {type: string}, description: the persistent instances that did not answer; they may fill the gaps}
                  gaps: {type: array, items: {type: object, properties: {from: {type: string}, to: {type: string}}}}
        default: *failure
  /v1/unstored:
    get:
      operationId: listUnstored
      tags: [recordings]
      summary: List the segments of recordings that wait on the disks of the nodes
      responses:
        '200': {description: the segments, content: {application/json: {schema: {$ref: '#/components/schemas/Unstored'}}}}
        default: *failure
    delete:
      operationId: discardUnstored
      tags: [recordings]
      summary: Delete the waiting segments of a recording that has been stopped
      parameters:
      - {name: source, in: query, description: the source whose pictures are deleted, schema: {type: string}}
      - {name: stage, in: query, description: the stage whose results are deleted instead, schema: {type: string}}
      responses:
        '200': {description: the deleted segments, content: {application/json: {schema: {$ref: '#/components/schemas/Unstored'}}}}
        default: *failure
  /v1/recorded-stages:
    get:
      operationId: listRecordedStages
      tags: [recordings]
      summary: List the stages whose results are recorded
      responses:
        '200': {description: the stages, content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/RecordedStage'}}}}}
        default: *failure
    post:
      operationId: startStageRecording
      tags: [recordings]
      summary: Start or change the recording of a stage's results, for all its sources
      parameters: *keyed
      requestBody: {required: true, content: &recordedStage {application/json: {schema: {$ref: '#/components/schemas/RecordedStage'}}}}
      responses: {'200': {description: the setting, content: *recordedStage}, default: *failure}
  /v1/recorded-stages/{stage}:
    parameters: [{name: stage, in: path, required: true, schema: {$ref: '#/components/schemas/GroupName'}}]
    delete:
      operationId: stopStageRecording
      tags: [recordings]
      summary: Stop the recording of a stage's results; what is stored stays
      parameters: *keyed
      responses: {'200': {description: the former setting, content: *recordedStage}, default: *failure}
  /v1/leases:
    get:
      operationId: listLeases
      tags: [leases]
      summary: List a cluster's non-empty leases, earliest expiry first
      parameters:
      - {name: cluster, in: query, required: true, schema: {$ref: '#/components/schemas/ClusterName'}}
      - {name: limit, in: query, description: maximum number of results, schema: {type: integer, minimum: 1, maximum: 1000, default: 100}}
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
      description: identifies one consumer for its lifetime; 1 to 128 printable ASCII characters
      schema: {type: string, minLength: 1, maxLength: 128}
    post:
      operationId: takeLease
      tags: [leases]
      summary: Atomically add frame references to a lease, which then expires after ttl_ms
      description: >-
        When the lease expires or is released, each of its references is released once. The consumer acknowledges frames
        with put-back instead of decr. With `add`, the reference counts are incremented; without it, the lease takes over
        references that the writer counted for this consumer. A lease belongs to one cluster: the named one, or the source's
        cluster on node_tag (by default the nearest). If a source is given, all frames must belong to it.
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
      summary: Renew a lease for ttl_ms; 404 if it no longer holds any frames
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
        '200': {description: the lease was renewed, content: {application/json: {schema: {type: object}}}}
        default: *failure
  /v1/leases/{lease}/put-back:
    parameters: *leasePath
    post:
      operationId: putBackFrames
      tags: [leases]
      summary: Decrement the reference counts of leased frames, by at most what the lease holds
      description: >-
        Works like decr. A frame that the lease does not hold is `missing`; its references were released when the lease
        expired.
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
          description: the result for each frame, in request order
          content:
            application/json:
              schema: {type: object, required: [results], properties: {results: {type: array, items: {$ref: '#/components/schemas/Decremented'}}}}
        default: *failure
  /v1/leases/{lease}/release:
    parameters: *leasePath
    post:
      operationId: releaseLease
      tags: [leases]
      summary: Release all references of a lease; an unknown lease counts as empty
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
          description: the numbers of released and deleted frames
          content:
            application/json:
              schema: {type: object, required: [frames, deleted], properties: {frames: {type: integer}, deleted: {type: integer}}}
        default: *failure
  /v1/framedbs/{framedb_id}/objects:
    parameters: [&framedbParameter {name: framedb_id, in: path, required: true, description: "a member ID, a persistent instance's ID or a cluster name; any member resolves to its master", schema: {$ref: '#/components/schemas/FrameDBID'}}]
    get:
      operationId: listObjects
      tags: [objects]
      summary: Objects whose keys begin with a prefix, a page at a time
      description: >-
        Each page is sorted by key. Persistent instances are also sorted across pages. In-memory instances are not, and may
        list an object twice. A short or empty page can still have a next page. Objects written by other programs have the
        checksum 0. More than 8 concurrent listings get 429.
      parameters:
      - {name: prefix, in: query, schema: {type: string, maxLength: 255}}
      - {name: cursor, in: query, description: the value of next from the previous page, schema: {type: string}}
      - {name: after, in: query, description: omits the objects and folders that sort at or before it, schema: {type: string}}
      - {name: limit, in: query, description: maximum number of results, schema: {type: integer, minimum: 1, maximum: 1000, default: 1000}}
      - {name: delimiter, in: query, description: "groups keys that contain it after the prefix into folders, and omits frames; usually /. One page covers up to 10,000 keys", schema: {type: string, maxLength: 16}}
      responses:
        '200': {description: a page, content: {application/json: {schema: {$ref: '#/components/schemas/ObjectPage'}}}}
        default: *failure
  /v1/framedbs/{framedb_id}/tar:
    parameters: [*framedbParameter]
    get:
      operationId: getTar
      tags: [objects]
      summary: Read the objects whose keys begin with a prefix, as one tar
      description: >-
        The entries are in the order of their keys. Each has PAX records that begin with `SCHILY.xattr.user.framedb.`: `key`,
        `checksum`, and if the object has them, `content_type`, `user` (a JSON object), `created`, `modified` and `expires`.
        The tar omits frames, invalid keys, objects that are deleted meanwhile, and keys that the token does not allow. After
        a failure it ends inside an entry, and the connection closes. If the failure lies between two objects, a global header
        comes first. Its `comment` has the failure as JSON, with the field `key` if an object could not be read. The limits
        on speed and concurrency are those of reading an object. A file's name is its key, with percent-encoding for
        characters that could leave the folder or merge two keys: `a//b` becomes `a/%2Fb`.
      parameters:
      - {name: prefix, in: query, schema: {type: string, maxLength: 255}}
      - {name: after, in: query, description: omits the keys up to and including this one; use it to resume, schema: {type: string, maxLength: 255}}
      - {name: last, in: query, description: omits the keys after this one, schema: {type: string, maxLength: 255}}
      - {name: crc32, in: query, description: "adds each object's CRC-32 as 8 hexadecimal digits, for clients without xxh3: in the record `crc32`, or else in a file `.crc32` that follows the object", schema: {type: boolean}}
      responses:
        '200': {description: the tar, content: {application/x-tar: {schema: {type: string, contentMediaType: application/x-tar}}}}
        default: *failure
  /v1/framedbs/{framedb_id}/members:
    parameters: [*framedbParameter]
    get:
      operationId: listSetMembers
      tags: [objects]
      summary: List the buckets of a set, or the clusters of --each-node, with their nodes
      description: The list is empty for any other instance. A narrow token gets the members that it allows.
      responses:
        '200':
          description: the members that are not being removed, by ID
          content:
            application/json:
              schema:
                type: object
                required: [members]
                properties:
                  hidden: {type: integer, description: how many members the token does not allow}
                  members:
                    type: array
                    items:
                      type: object
                      required: [framedb_id, node]
                      properties:
                        framedb_id: {$ref: '#/components/schemas/FrameDBID'}
                        node: {type: string}
                        adopted: {type: boolean, description: "the bucket has come from another node; prefer this node's own"}
        default: *failure
  /v1/framedbs/{framedb_id}/connection:
    parameters: [*framedbParameter]
    get:
      operationId: openLocalConnection
      tags: [objects]
      summary: Upgrade a connection of the unix socket for the gets and puts of FrameDB's clients
      description: >-
        It needs the header `Upgrade: framedb-objects/1`. Each call on the connection has the rights and the metrics of
        the request that it replaces. Other programs should use those requests.
      responses:
        '101': {description: the connection is upgraded}
        default: *failure
  /v1/framedbs/{framedb_id}/get-many:
    parameters: [*framedbParameter]
    post:
      operationId: getManyObjects
      tags: [objects]
      summary: Read the objects of up to 1,000 keys, in that order
      description: >-
        The answer has an entry for each key: a line with the JSON of an ObjectInfo, and then `size` bytes, which the agent has
        verified. If a key cannot be read, its line has `key`, the `size` 0 and an `error`. That is `too_large` for an object
        above 4 MiB, and `forbidden` for a key that the token does not allow. If the instance fails after the first entry, all
        remaining keys get its error. More than 1,000 keys get 413. The limits on speed and concurrency are those of reading
        an object.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [keys]
              properties:
                keys: {type: array, maxItems: 1000, items: {type: string}}
      responses:
        '200':
          description: the entries
          content: &objectStream
            application/vnd.framedb.objects: {schema: {type: string, contentMediaType: application/octet-stream}}
        default: *failure
  /v1/framedbs/{framedb_id}/put-many:
    parameters: [*framedbParameter]
    post:
      operationId: putManyObjects
      tags: [objects]
      summary: Store up to 1,000 objects of up to 128 KiB from one stream
      description: |
        Each entry of the body is a line of JSON with `key` and `size`, optionally `checksum` and `content_type`, and then `size`
        bytes. Nothing separates the entries. X-Framedb-Meta-<name> and the headers below apply to each object. Of two
        entries with one key, the later one is stored last.

        The agent commits the objects in groups, and answers after the last sync. A stream is not atomic. An entry that is
        refused, such as one whose key the token does not allow, does not affect the others. The agent stops at a malformed
        entry, one above a limit, or an unavailable instance. If that is the first entry, the answer is a plain failure.
        A body above 128 MiB gets 413.
      parameters:
      - {name: X-Framedb-Ttl, in: header, description: "time to live, such as 90s or 24h, or in seconds", schema: {type: string}}
      - {name: If-None-Match, in: header, description: 'only *: there must be no such object', schema: {type: string, enum: ['*']}}
      - *replicaAck
      - *replicaWait
      requestBody: {content: *objectStream}
      responses:
        '200':
          description: all objects are stored
          headers: *replicaHeaders
          content: &receipt
            application/json:
              schema:
                type: object
                required: [received, failed]
                properties:
                  received: {type: integer, description: so many entries are either stored or among `failed`; no later one is stored}
                  failed:
                    type: array
                    items:
                      type: object
                      required: [index, key, error]
                      properties:
                        index: {type: integer, description: counts the entries from 0}
                        key: {type: string}
                        error: {$ref: '#/components/schemas/Error'}
                  error: {$ref: '#/components/schemas/Error'}
        '207': {description: 'an entry has failed, or `error` says why the agent has stopped early', content: *receipt}
        default: *failure
  /v1/framedbs/{framedb_id}/delete-many:
    parameters: [*framedbParameter]
    post:
      operationId: deleteManyObjects
      tags: [objects]
      summary: Delete up to 1,000 objects
      description: |
        Each key gets the result that DELETE would have, such as the error not_found. The call is not atomic, and a key that is
        refused does not affect the others. After an error that concerns the instance, the remaining keys get an error too.
        If that is so for all keys, the answer is a plain failure. Without an answer, a repetition could delete newer objects.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [keys]
              additionalProperties: false
              properties:
                keys: {type: array, maxItems: 1000, items: {type: string}}
      responses:
        '200':
          description: all objects are deleted
          content: &keyResults
            application/json:
              schema:
                type: object
                required: [results]
                properties:
                  results:
                    type: array
                    description: in the order of the request
                    items:
                      type: object
                      required: [key]
                      properties:
                        key: {type: string}
                        copy: {$ref: '#/components/schemas/ObjectInfo'}
                        error: {$ref: '#/components/schemas/Error'}
        '207': {description: a key has an error, content: *keyResults}
        default: *failure
  /v1/framedbs/{framedb_id}/move-many:
    parameters: [*framedbParameter]
    post:
      operationId: moveManyObjects
      tags: [objects]
      summary: Move up to 1,000 objects, within an instance or to another
      description: |
        The agent copies each object with its metadata and its expiry, and then deletes the original unless that has changed
        meanwhile. A result has `copy` once the copy is stored, so one with `copy` and `error` may exist twice. With several moves,
        `copy` may lack `created` and `modified`. Errors are as in deleteManyObjects. No object may occur twice in a request.

        The conditions and the wait for replicas apply to each new key. With `Accept: application/x-ndjson`, a long request
        gets lines of progress as a copy does, and the answer as the `result` of the last line.
      parameters:
      - {name: If-None-Match, in: header, description: 'only *: there must be no such object', schema: {type: string, enum: ['*']}}
      - {name: If-Match, in: header, description: 'ETags, one of which the replaced object must have, or *', schema: {type: string}}
      - *replicaAck
      - *replicaWait
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [moves]
              additionalProperties: false
              properties:
                into: {type: string, description: the instance of the new keys; by default that of the path}
                moves:
                  type: array
                  maxItems: 1000
                  items:
                    type: object
                    required: [key, new_key]
                    additionalProperties: false
                    properties: {key: {type: string}, new_key: {type: string}}
      responses:
        '200': {description: all objects are moved, content: *keyResults}
        '207': {description: a move has an error, content: *keyResults}
        default: *failure
  /v1/framedbs/{framedb_id}/thumbnail:
    parameters: [*framedbParameter]
    get:
      operationId: getThumbnail
      tags: [objects]
      summary: Get a thumbnail of a picture or a video
      description: >-
        The content decides, not the key or the content type. Pictures are scaled as in framePicture. The answer is 409 `conflict`
        for any other object, a broken one, a picture above 64 MiB or with more than 160 MiB of pixels, and a video above 4K.
        So it is for a video if the agent has no ffmpeg, or gets no frame within 10 s and 64 MiB.
        ffmpeg also decodes HEIC, AVIF, and a JPEG or TIFF with more pixels. Without ffmpeg, their 409 has `X-Framedb-Original-Kind`, because a browser may show the object itself.
      parameters:
      - &keyQuery {name: key, in: query, required: true, schema: {type: string, minLength: 1, maxLength: 255}}
      - {name: width, in: query, description: maximum width in pixels, schema: {type: integer, minimum: 16, maximum: 3840, default: 320}}
      - {name: position_ms, in: query, description: of the frame in a video, schema: {type: integer, minimum: 0, default: 0}}
      responses:
        '200':
          description: the picture
          headers:
            X-Framedb-Original-Size: {description: WIDTHxHEIGHT of the upright original, schema: {type: string}}
            X-Framedb-Original-Kind: {schema: {type: string, enum: [picture, video]}}
          content: {image/*: {schema: {type: string, contentMediaType: image/jpeg}}}
        default: *failure
  /v1/framedbs/{framedb_id}/outcomes:
    parameters: [*framedbParameter]
    get:
      operationId: getObjectOutcomes
      tags: [jobs]
      summary: Get the result or the failure of each job for one object
      description: The jobs that take these results follow. The list is empty for a missing object, and outside a bucket.
      parameters: [*keyQuery]
      responses:
        '200':
          description: the outcomes
          content:
            application/json:
              schema:
                type: object
                required: [outcomes]
                properties:
                  outcomes: {type: array, items: {$ref: '#/components/schemas/JobOutcome'}}
        default: *failure
  /v1/framedbs/{framedb_id}/objects/{key}:
    parameters:
    - *framedbParameter
    - name: key
      in: path
      required: true
      description: >-
        1 to 255 bytes of UTF-8, percent-encoded (decoded once); slashes need no encoding. No control characters, trailing
        space, or `.` or `..` segments.
      schema: {type: string, minLength: 1, maxLength: 255}
    get:
      operationId: getObject
      tags: [objects]
      summary: Read an object, or a range of it
      description: >-
        `not_found` has the field `framedb_id` for a missing instance and `key` for a missing object. Bytes are verified
        before they are sent. On corruption the connection closes before Content-Length is reached, so a complete response
        is correct. One range is supported (`bytes=a-b`, `bytes=a-`, `bytes=-n`); multiple ranges or other units get the
        whole object with 200. A client that stalls for 60 s or averages less than 64 KiB/s is disconnected. Returns 429 if
        too many transfers are in progress. An object without a content type is served as an attachment.
      parameters:
      - {name: Range, in: header, schema: {type: string}}
      - {name: If-Range, in: header, description: "the ETag that the range applies to; if the object has changed, all of it is sent", schema: {type: string}}
      - &ifMatch {name: If-Match, in: header, description: 'ETags, one of which the object must have, or *', schema: {type: string}}
      - &ifNoneMatch {name: If-None-Match, in: header, description: ETags; the response is 304 if one matches, schema: {type: string}}
      responses:
        '200': &object
          description: the bytes
          headers: &objectHeaders
            ETag: {description: the checksum in quotes, schema: {type: string}}
            X-Framedb-Checksum: {description: 'xxh3-128 (seed 0) of the whole object, 32 hexadecimal digits', schema: {$ref: '#/components/schemas/Checksum'}}
            X-Framedb-Created: {description: when the key was created, schema: {type: string, format: date-time}}
            X-Framedb-Modified: {description: when these bytes were stored, schema: {type: string, format: date-time}}
            X-Framedb-Expires: {description: when the object expires, schema: {type: string, format: date-time}}
            X-Framedb-Linked: {description: 'a link shows the file: the checksum is a stamp, not a hash of the bytes', schema: {const: 'true'}}
            X-Framedb-Foreign: {description: 'another program wrote the bytes with the database''s own commands: the checksum was computed when they were read', schema: {const: 'true'}}
          content: &objectBytes
            # Generators of clients need a concrete type, and the format.
            application/octet-stream: {schema: {type: string, format: binary}}
            '*/*': {schema: {type: string, contentMediaType: application/octet-stream}}
        '206': *object
        '304': {description: the client's copy is current, headers: *objectHeaders}
        default: *failure
    head:
      operationId: statObject
      tags: [objects]
      summary: Get an object's metadata as headers
      description: >-
        A failure has its code and field in X-Framedb-Code and X-Framedb-Field, and its message, percent-encoded, in
        X-Framedb-Message. On the unix socket, X-Framedb-Descriptor asks
        for the object as a verified, read-only file. If the response has that header with `attached`, its first byte carries
        the descriptor (SCM_RIGHTS), and the connection ends. With `pending`, the agent is still verifying or fetching the
        file, and goes on if you ask again within 5 s. Without the header there is no file, so get the object with If-Match.
      parameters:
      - *ifMatch
      - *ifNoneMatch
      - {name: X-Framedb-Descriptor, in: header, description: "`present` asks for the file only on the node of the object's bucket. `fetch` asks for any object, through the node's cache", schema: {enum: [present, fetch]}}
      responses:
        '200': {description: the object exists, headers: *objectHeaders}
        '304': {description: the object exists and the client's copy is current, headers: *objectHeaders}
        default: {description: 'as for GET, without a body'}
    put:
      operationId: putObject
      tags: [objects]
      summary: Store an object, or copy one
      description: |
        The object becomes visible atomically once it is complete. A body that is truncated, does not match its checksum or
        exceeds the limit is rejected. The limit is 64 GiB in a bucket, and otherwise 10 GiB.
        Bytes after Content-Length are not part of the body; to detect them, send a checksum as
        a header or as the trailer of a chunked body. With `Expect: 100-continue`, the request is validated before the body
        is sent. A client that stalls for 60 s or averages less than 64 KiB/s is disconnected. A PUT is safe to repeat.

        With X-Framedb-Copy-Source there is no body. The copy gets the bytes, metadata and remaining time to live of the
        source, which may be in another instance. If the request has `Accept: application/x-ndjson` and names no number of replicas,
        a copy that takes more than half a second answers with status 200 and lines of progress, as a backup does. The last
        line then has the ObjectInfo as `result`, or `failure`.

        X-Framedb-Meta-<name> headers are stored as metadata, with lowercase names and UTF-8 values, up to 8 KiB in total.
      parameters:
      - {name: X-Framedb-Checksum, in: header, description: 'xxh3-128 (seed 0) of the body', schema: {$ref: '#/components/schemas/Checksum'}}
      - {name: X-Framedb-Ttl, in: header, description: "time to live, such as 90s or 24h, or in seconds", schema: {type: string}}
      - {name: X-Framedb-Size, in: header, description: 'the length of a chunked body, so that it can be refused before it is sent', schema: {type: integer, minimum: 0}}
      - {name: X-Framedb-Copy-Source, in: header, description: '<framedb_id>/<percent-encoded key>', schema: {type: string}}
      - *ifMatch
      - {name: If-None-Match, in: header, description: 'only *: there must be no such object', schema: {type: string, enum: ['*']}}
      - *replicaAck
      - *replicaWait
      requestBody: {content: *objectBytes}
      responses:
        '200': {description: an existing object was replaced, headers: *replicaHeaders, content: {application/json: {schema: {$ref: '#/components/schemas/ObjectInfo'}}}}
        '201': {description: the key is new, headers: *replicaHeaders, content: {application/json: {schema: {$ref: '#/components/schemas/ObjectInfo'}}}}
        default: *failure
    delete:
      operationId: deleteObject
      tags: [objects]
      summary: Delete an object
      parameters: [*ifMatch, *replicaAck, *replicaWait]
      responses:
        '204': {description: the object was deleted, headers: *replicaHeaders}
        default: *failure
  /v1/framedbs/{framedb_id}/bodies/{body}:
    parameters:
    - {name: framedb_id, in: path, required: true, description: a bucket whose files are on this node, schema: {$ref: '#/components/schemas/FrameDBID'}}
    - {name: body, in: path, required: true, description: the name of the file, schema: {type: string}}
    - {name: identity, in: query, required: true, description: that of the bucket, schema: {type: string}}
    get:
      operationId: getBody
      tags: [objects]
      summary: Read a file of a bucket (only for agents)
      description: The caller proves that it has the agents' secret. Others get 403, whatever their token.
      parameters:
      - {name: size, in: query, required: true, description: bytes of the whole file, schema: {type: integer}}
      - {name: offset, in: query, schema: {type: integer}}
      - {name: length, in: query, schema: {type: integer}}
      responses:
        '200': {description: 'the bytes, not verified', content: {application/octet-stream: {schema: {type: string, contentMediaType: application/octet-stream}}}}
        default: *failure
    put:
      operationId: putBody
      tags: [objects]
      summary: Write a file of a bucket (only for agents)
      description: The caller proves that it has the agents' secret. Others get 403, whatever their token.
      requestBody: {content: {'*/*': {schema: {type: string, contentMediaType: application/octet-stream}}}}
      responses:
        '204': {description: the file is synced; X-Framedb-Checksum has its checksum}
        default: *failure
  /v1/framedbs/{framedb_id}/bodies/{body}/record:
    put:
      operationId: putBodyRecord
      tags: [objects]
      summary: Write the record of a bucket's file (only for agents)
      description: The caller proves that it has the agents' secret. Others get 403, whatever their token.
      parameters:
      - {name: framedb_id, in: path, required: true, description: a bucket whose files are on this node, schema: {$ref: '#/components/schemas/FrameDBID'}}
      - {name: body, in: path, required: true, description: the name of the file, schema: {type: string}}
      - {name: identity, in: query, required: true, description: that of the bucket, schema: {type: string}}
      requestBody: {content: {'*/*': {schema: {type: string, contentMediaType: application/octet-stream}}}}
      responses:
        '204': {description: the record is synced}
        default: *failure
  /v1/framedbs/{framedb_id}/bodies/{body}/link:
    put:
      operationId: linkBody
      tags: [objects]
      summary: Give a bucket's file a second name (only for agents)
      description: The caller proves that it has the agents' secret. Others get 403, whatever their token.
      parameters:
      - {name: framedb_id, in: path, required: true, description: a bucket whose files are on this node, schema: {$ref: '#/components/schemas/FrameDBID'}}
      - {name: body, in: path, required: true, description: the new name of the file, schema: {type: string}}
      - {name: from, in: query, required: true, description: its present name, schema: {type: string}}
      - {name: identity, in: query, required: true, description: that of the bucket, schema: {type: string}}
      responses:
        '204': {description: the new name is synced}
        default: *failure
  /v1/framedbs/{framedb_id}/folder:
    get:
      operationId: getFolder
      tags: [objects]
      summary: Read the folder of a bucket that moves (only for agents)
      description: The caller proves that it has the agents' secret. Others get 403, whatever their token.
      parameters:
      - {name: framedb_id, in: path, required: true, description: a bucket that moves from this node, schema: {$ref: '#/components/schemas/FrameDBID'}}
      - {name: path, in: query, required: true, description: a file or a directory in its folder, schema: {type: string}}
      - {name: identity, in: query, required: true, description: that of the bucket, schema: {type: string}}
      responses:
        '200': {description: "a directory's entries as JSON, or a file and then its checksum", content: {application/octet-stream: {}}}
        '204': {description: it has just been deleted}
        default: *failure
  /v1/framedbs/{framedb_id}/job-link:
    get:
      operationId: linkJob
      tags: [jobs]
      summary: Connect a worker's agent to a job's coordinator (only for agents)
      description: The caller proves that it has the agents' secret. Others get 403, whatever their token.
      parameters: [{name: framedb_id, in: path, required: true, description: a bucket that this node owns, schema: {$ref: '#/components/schemas/FrameDBID'}}]
      responses:
        '101': {description: the connection is upgraded}
        default: *failure
  /v1/framedbs/{framedb_id}/linked-file:
    get:
      operationId: getLinkedFile
      tags: [objects]
      summary: Describe or read a linked file of this node (only for agents)
      description: The caller proves that it has the agents' secret. Others get 403, whatever their token.
      parameters: [{name: framedb_id, in: path, required: true, schema: {$ref: '#/components/schemas/FrameDBID'}}]
      responses:
        '200': {description: 'the description, or with a stamp the bytes'}
        default: *failure
  /v1/framedbs/{framedb_id}/drain:
    post:
      operationId: drainBucket
      tags: [objects]
      summary: Wait for this agent's calls to a bucket that pauses (only for agents)
      description: The caller proves that it has the agents' secret. Others get 403, whatever their token.
      parameters: [{name: framedb_id, in: path, required: true, schema: {$ref: '#/components/schemas/FrameDBID'}}]
      responses:
        '204': {description: no call is in progress}
        default: *failure
  /v1/framedbs/{framedb_id}/link-scan:
    post:
      operationId: scanLinkOfNode
      tags: [objects]
      summary: Scan a link of this node (only for agents)
      description: The caller proves that it has the agents' secret. Others get 403, whatever their token.
      parameters: [{name: framedb_id, in: path, required: true, schema: {$ref: '#/components/schemas/FrameDBID'}}]
      responses:
        '200': {description: 'lines of progress, and then the result'}
        default: *failure
  /v1/jobs:
    get:
      operationId: listJobs
      tags: [jobs]
      summary: List jobs with their counts
      description: A job that is not running costs a listing of its inputs and results.
      parameters:
      - {name: bucket, in: query, description: 'a bucket or a set; by default all that the token allows', schema: {$ref: '#/components/schemas/FrameDBID'}}
      - {name: running, in: query, description: leaves out the jobs without workers, schema: {type: boolean}}
      responses:
        '200':
          description: the jobs, by bucket and name
          content:
            application/json:
              schema:
                type: object
                required: [jobs]
                properties:
                  jobs: {type: array, items: {$ref: '#/components/schemas/Job'}}
                  unreachable: {type: array, description: buckets and sets whose jobs are missing, items: {type: string}}
        default: *failure
  /v1/jobs/{bucket}/{name}:
    parameters: &job
    - &jobBucket {name: bucket, in: path, required: true, description: a bucket or a set of buckets, schema: {$ref: '#/components/schemas/FrameDBID'}}
    - &jobName {name: name, in: path, required: true, description: the job, schema: {type: string, maxLength: 63}}
    - {name: folder, in: query, description: refuse the request unless the job processes this folder, schema: {type: string}}
    - &jobFiles {name: files, in: query, description: 'for a job on a directory, touch only the paths that match this pattern, such as `**/*.jpg`', schema: {type: string}}
    get:
      operationId: getJob
      tags: [jobs]
      summary: Show a job with its objects in work and its first failures
      parameters:
      - {name: counts, in: query, description: 'false gives only the folder and the version, which costs no listing', schema: {type: boolean, default: true}}
      - {name: scan, in: query, description: 'scan the directory first, for a job on one', schema: {type: boolean}}
      - {name: file, in: query, description: 'a path below that directory, or else the key of a linked file, for `selects_file`', schema: {type: string}}
      - {name: kind, in: query, description: the caller's kind for `file`, schema: {type: string}}
      - {name: include, in: query, description: the caller's patterns for `file`, schema: {type: array, items: {type: string}}}
      - {name: exclude, in: query, description: further patterns that leave out `file`, schema: {type: array, items: {type: string}}}
      responses:
        '200': {description: the job, content: {application/json: {schema: {$ref: '#/components/schemas/Job'}}}}
        default: *failure
    delete:
      operationId: removeJob
      tags: [jobs]
      summary: Delete a job with its results and failures
      description: It is refused while the job has workers. The inputs stay.
      parameters:
      - &hasCheckpoints {name: checkpoint_dir, in: query, description: the caller also changes the job's checkpoint directory; required if the job has one, schema: {type: boolean}}
      responses:
        '200': &changedJob {description: what was changed, content: {application/json: {schema: {$ref: '#/components/schemas/ChangedJob'}}}}
        default: *failure
  /v1/jobs/{bucket}/{name}/results:
    parameters: *job
    get:
      operationId: getJobResults
      tags: [jobs]
      summary: Stream the results of the present inputs and version
      description: The body has messages as in docs/job-protocol.md. The last is `end` or `error`; a body without either was truncated.
      parameters:
      - {name: after, in: query, description: BUCKET/KEY of the last item that was received, schema: {type: string}}
      - {name: format, in: query, description: 'one CSV file in place of the messages. It begins when all results have been read, and cannot be resumed', schema: {type: string, enum: [csv]}}
      - &jobKind {name: kind, in: query, description: only the inputs that have an extension of this kind, schema: {enum: [image, video, audio, table]}}
      - {name: partial, in: query, description: 'also the partial results of inputs that have no whole one, of a job on rows or frames', schema: {type: boolean}}
      - {name: inputs, in: query, description: 'give these items their `input`, with its failure and where its answers are', schema: {enum: [all, begun, only_begun]}}
      - {name: missing_inputs, in: query, description: also the results whose inputs are gone, schema: {type: boolean}}
      - {name: scan, in: query, description: 'scan the directory first, for a job on one, unless `after` is given', schema: {type: boolean, default: true}}
      - {name: escape_formulas, in: query, description: 'in CSV, put an apostrophe before a text that a spreadsheet would compute', schema: {type: boolean, default: true}}
      - {name: checkpoint_dir, in: query, description: 'give the inputs, each with its true checksum and its `result`; only `folder`, `key`, `of` and `scan` apply then, and `scan` defaults to false', schema: {type: boolean}}
      - {name: of, in: query, description: 'with `checkpoint_dir`, all inputs, or only the keys in the folder of the first step', schema: {type: string, enum: [inputs, sources]}}
      - {name: among, in: query, description: 'with `checkpoint_dir`, give those of these keys that the selection would take', schema: {type: array, items: {type: string}}}
      - {name: key, in: query, description: 'with `checkpoint_dir` or `inputs`, only this input, also without a result', schema: {type: string}}
      - &jobInclude {name: include, in: query, description: only the inputs whose names match one of these patterns, schema: {type: array, items: {type: string}}}
      - &jobExclude {name: exclude, in: query, description: not the inputs whose names match one of these patterns, schema: {type: array, items: {type: string}}}
      - &jobCameras {name: cameras, in: query, description: 'of a job on recordings, only the sources that match this pattern', schema: {type: string}}
      - *resultsFrom
      - *recordingTo
      responses:
        '200':
          description: 'items, or CSV. Its header `Framedb-Job-Missing` counts the inputs that are left or have failed, `Framedb-Job-Missing-Inputs` the results whose files are gone, and `Framedb-Job-Escaped` the cells with an added apostrophe. `Framedb-Job-Unscanned` is true if the scan has failed'
          content:
            application/octet-stream: {schema: {type: string, contentMediaType: application/octet-stream}}
            text/csv: {schema: {type: string}}
        default: *failure
  /v1/jobs/{bucket}/{name}/backlog:
    parameters: [*jobBucket, *jobName]
    get:
      operationId: getJobBacklog
      tags: [jobs]
      summary: Count the work that a job has left, for an autoscaler
      description: >-
        It needs no worker, and scans the links of the job's folder. All callers share one count, which stands for 10 s, or for
        ten times as long as it has taken. The answer is `unavailable` while a link is, or if the first count takes over 2 s.
      responses:
        '200':
          description: the latest count
          content:
            application/json:
              schema:
                type: object
                required: [left, done, failed, counted]
                properties:
                  left: {type: integer, description: 'objects without a result or a failure, also those in work'}
                  done: {type: integer}
                  failed: {type: integer}
                  counted: {type: string, format: date-time, description: when the count began}
                  unreachable: {type: array, items: {$ref: '#/components/schemas/FrameDBID'}, description: the members of a set that were not counted}
        default: *failure
  /v1/jobs/{bucket}/{name}/sample:
    parameters: [*jobBucket, *jobName, *jobFiles]
    get:
      operationId: getJobSample
      tags: [jobs]
      summary: Stream some of the inputs that a job would have, as a sample
      description: The job need not exist, and nothing is stored. The body is like that of the results.
      parameters:
      - {name: n, in: query, required: true, description: how many, schema: {type: integer, minimum: 1, maximum: 10000}}
      - {name: folder, in: query, description: the prefix of the inputs' keys, schema: {type: string}}
      - {name: fps, in: query, description: is given for a job that reads frames, schema: {type: number}}
      - *jobKind
      - *jobInclude
      - *jobExclude
      - *jobCameras
      - *resultsFrom
      - *recordingTo
      responses:
        '200': {description: items, content: {application/octet-stream: {schema: {type: string, contentMediaType: application/octet-stream}}}}
        default: *failure
  /v1/jobs/{bucket}/{name}/outcomes:
    parameters: *job
    get:
      operationId: searchJobOutcomes
      tags: [jobs]
      summary: List a job's inputs with their results or failures, one bounded step at a time
      description: >-
        A step covers up to 1,000 objects and reads about 4 MiB of results, so it may have no match although later steps have.
        Failures have no traceback here.
      parameters:
      - {name: after, in: query, description: '`next` of the previous step', schema: {type: string}}
      - {name: label, in: query, description: 'only results with this label in any letter case, in one of the shapes of common models; also in a line of JSON lines, or in its `meta`', schema: {type: string}}
      - {name: failed, in: query, description: only failures, schema: {type: boolean}}
      - {name: min_score, in: query, description: 'the score that `label` must reach if it has one, with at most two decimals', schema: {type: number, minimum: 0, maximum: 1}}
      - {name: count, in: query, description: also count the labels in all results of the step, schema: {type: boolean}}
      responses:
        '200':
          description: one step
          content:
            application/json:
              schema:
                type: object
                required: [outcomes, searched]
                properties:
                  outcomes: {type: array, items: {$ref: '#/components/schemas/JobOutcome'}}
                  searched: {type: integer, description: the inputs of this step}
                  unread: {type: integer, description: 'results whose labels are unknown, because they are damaged or above 16 MiB'}
                  next: {type: string, description: absent after the last step}
                  labels:
                    type: array
                    description: With `count`. A result counts once for each of its labels, in any letter case.
                    items:
                      type: object
                      required: [label]
                      properties:
                        label: {type: string}
                        unscored: {type: integer, description: the results that have the label without a score}
                        scores: {type: object, additionalProperties: {type: integer}, description: 'the other results, by the whole hundredths of their best score'}
        default: *failure
  /v1/jobs/{bucket}/{name}/work:
    parameters: [*jobBucket, *jobName]
    get:
      operationId: workOnJob
      tags: [jobs]
      summary: Connect a worker, which creates the job if it is new
      description: 'It needs the header `Upgrade: framedb-job`. docs/job-protocol.md describes the messages.'
      parameters:
      - {name: checkpoints, in: query, description: 'the worker has checkpoints of the job, and needs no warning about its results', schema: {type: boolean}}
      responses:
        '101': {description: 'the connection is upgraded; the header `Framedb-Job-Warning` may have a sentence for the user'}
        default: *failure
  /v1/jobs/{bucket}/{name}/retry:
    parameters: *job
    post:
      operationId: retryJob
      tags: [jobs]
      summary: Let all failed objects be tried again, or go back to a former version
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                version: {type: string, description: a version that the job has had; workers of any other stop}
      responses:
        '200': *changedJob
        default: *failure
  /v1/jobs/{bucket}/{name}/redo:
    parameters: *job
    post:
      operationId: redoJob
      tags: [jobs]
      summary: Delete the results of some inputs, so that they are computed again
      description: If a key is not one of the job's inputs, nothing is changed.
      parameters: [*hasCheckpoints]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                keys: {type: array, items: {type: string}, description: the keys of the inputs}
                all: {type: boolean, description: 'all inputs, in place of keys'}
                answers:
                  type: array
                  description: single answers of a job on rows, in place of keys
                  items:
                    type: object
                    required: [bucket, key, hashes]
                    properties:
                      bucket: {type: string}
                      key: {type: string}
                      hashes: {type: array, items: {type: string}}
      responses:
        '200': *changedJob
        default: *failure
  /v1/jobs/{bucket}/{name}/prune:
    parameters: *job
    post:
      operationId: pruneJob
      tags: [jobs]
      summary: Delete the results and failures of deleted inputs, and outdated results of failed ones
      parameters: [{name: force, in: query, description: 'also delete the results of linked files that are gone', schema: {type: boolean}}]
      responses:
        '200': *changedJob
        default: *failure
  /v1/backup-targets:
    get:
      operationId: listBackupTargets
      tags: [backups]
      summary: List the agent's configured backup targets
      responses:
        '200': {description: targets, content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/BackupTarget'}}}}}
        default: *failure
  /v1/framedbs/{framedb_id}/backups:
    parameters: [&backedUp {name: framedb_id, in: path, required: true, description: 'as for objects; the backups of a cluster are the same for its name and each member', schema: {$ref: '#/components/schemas/FrameDBID'}}]
    get:
      operationId: listBackups
      tags: [backups]
      summary: List an instance's backups, oldest first
      description: The instance need not exist any more. For a set of buckets, the backups of its present members follow one another. S3 errors name a field such as `target.bucket`.
      parameters:
      - &backupTarget {name: target, in: query, required: true, description: "name of a backup target; for a personal agent, the absolute path of a directory", schema: {type: string}}
      - {name: all_nodes, in: query, description: "for a directory, append the backups that only other nodes have; 409 if a node cannot tell", schema: {type: boolean}}
      responses:
        '200': {description: backups, content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Backup'}}}}}
        default: *failure
    post:
      operationId: createBackup
      tags: [backups]
      summary: Back up an instance, or some of its objects
      description: >-
        The agent that receives the request runs the backup, with no time limit. The response is JSON lines: `progress` at
        least every 15 s, and finally `result` or `failure`. A response without a final line was truncated. A failure in the
        first half second gets an HTTP error status instead. The backup stops if the client disconnects or does not read for
        15 s. A new request, with any name, resumes it without uploading data again. More than 2 concurrent backups,
        restores and verifications get 429.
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
                prefixes: {type: array, description: "key prefixes to include; without prefixes and keys, all objects are included", maxItems: 1000, items: {type: string}}
                keys: {type: array, description: "keys to include, which must exist", maxItems: 10000, items: {type: string}}
                skip_damaged: {type: boolean, description: skip damaged objects instead of failing}
      responses:
        '200': &work {description: 'lines, each a BackupLine', content: {application/x-ndjson: {schema: {$ref: '#/components/schemas/BackupLine'}}}}
        default: *failure
  /v1/framedbs/{framedb_id}/backups/{backup}:
    parameters: [*backedUp, &backupPath {name: backup, in: path, required: true, schema: {$ref: '#/components/schemas/BackupName'}}]
    delete:
      operationId: deleteBackup
      tags: [backups]
      summary: Delete a backup
      description: >-
        Data shared with other backups is kept. The rest is freed by the next backup or deletion after an hour has passed.
      parameters: [*backupTarget]
      responses:
        '204': {description: the object was deleted}
        default: *failure
  /v1/framedbs/{framedb_id}/backups/{backup}/restore:
    parameters: [*backedUp, *backupPath]
    post:
      operationId: restoreBackup
      tags: [backups]
      summary: Restore a backup into an instance
      description: >-
        The response has the same form as for creating a backup. A repeated request resumes the restore. Objects that are
        not in the backup are left unchanged.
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
                overwrite: {type: boolean, description: replace existing objects that differ; by default they are kept}
                ignore_expiry: {type: boolean, description: "also restore expired objects, and restore all objects without expiry"}
      responses:
        '200': *work
        default: *failure
  /v1/framedbs/{framedb_id}/backups/{backup}/verify:
    parameters: [*backedUp, *backupPath]
    post:
      operationId: verifyBackup
      tags: [backups]
      summary: Read all bytes of a backup and compare them with what was stored
      description: >-
        The response has the same form as for creating a backup. If objects are damaged, the last line has both `result` and
        `failure`.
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
      summary: List the nodes, sorted by name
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
    get:
      operationId: drainStatus
      tags: [nodes]
      summary: List the sources that a node's drain waits for, and those that stay
      responses:
        '200': {description: the state of the drain, content: {application/json: {schema: {$ref: '#/components/schemas/DrainStatus'}}}}
        default: *failure
    put:
      operationId: drainNode
      tags: [nodes]
      summary: Start or stop draining a node
      description: >-
        A draining node gets no new instances and no vote. It gets new sources only if no other node on the tag can take
        them. The leader moves its placed sources away. Instances with frames on the node stay there.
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
      summary: Remove a permanently lost agent
      description: With the process driver, this gives up the data of the clusters that wait for it. Other nodes recreate them empty.
      parameters: *keyed
      responses:
        '200': {description: the removed node, content: {application/json: {schema: {$ref: '#/components/schemas/Node'}}}}
        default: *failure
  /v1/raft:
    get:
      operationId: raftStatus
      tags: [nodes]
      summary: Get this agent's view of Raft
      responses:
        '200': {description: Raft, content: {application/json: {schema: {$ref: '#/components/schemas/RaftStatus'}}}}
        default: *failure
  /v1/raft/transfer:
    post:
      operationId: transferLeadership
      tags: [nodes]
      summary: Transfer leadership to a voter, by default the most up-to-date one
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, additionalProperties: false, properties: {to: {$ref: '#/components/schemas/NodeName'}}}}}
      responses:
        '200': {description: Raft, content: {application/json: {schema: {$ref: '#/components/schemas/RaftStatus'}}}}
        default: *failure
  /v1/tokens:
    get:
      operationId: listTokens
      tags: [tokens]
      summary: List the tokens, without their values
      responses:
        '200':
          description: the created tokens and those in this agent's files, by name
          content:
            application/json:
              schema:
                type: array
                items:
                  type: object
                  required: [name, role]
                  properties:
                    name: {type: string}
                    role: &tokenRole {type: string, enum: [reader, writer, admin, consumer]}
                    sources: &tokenPatterns {type: array, minItems: 1, items: {type: string}}
                    instances: *tokenPatterns
                    groups: *tokenPatterns
                    in_file: {type: boolean}
        default: *failure
    post:
      operationId: createToken
      tags: [tokens]
      summary: Create a token; only this response has its value
      description: With sources or instances, the token is narrow. anonymous_role does not allow this route.
      parameters: *keyed
      requestBody:
        required: true
        content: &token
          application/json:
            schema:
              type: object
              required: [name, role]
              additionalProperties: false
              properties:
                name: &tokenName {type: string, maxLength: 64, pattern: '^[A-Za-z0-9][A-Za-z0-9._-]*$'}
                role: *tokenRole
                sources: *tokenPatterns
                instances: *tokenPatterns
                groups: *tokenPatterns
                value: {type: string, minLength: 16, maxLength: 1024, description: by default the agent generates it}
      responses: {'201': {description: the token with its value, content: *token}, default: *failure}
  /v1/tokens/{name}:
    parameters: [{name: name, in: path, required: true, schema: *tokenName}]
    delete:
      operationId: removeToken
      tags: [tokens]
      summary: Remove a token, and disconnect the streams that use it
      description: anonymous_role does not allow this route.
      parameters: *keyed
      responses: {'200': {description: the former token without its value, content: *token}, default: *failure}
  /v1/tokens/{name}/withdraw:
    parameters: [{name: name, in: path, required: true, schema: *tokenName}]
    post:
      operationId: withdrawToken
      tags: [tokens]
      summary: Refuse a removed token at this agent (only for agents)
      description: The caller proves that it has the agents' secret. Others get 403, whatever their token.
      parameters: [{name: index, in: query, description: "the removal's index in Raft's log", schema: {type: integer}}]
      responses:
        '200': {description: the agent refuses the token}
        default: *failure
  /v1/login:
    post:
      operationId: login
      tags: [tokens]
      summary: Get a token for a browser, which has the caller's rights for 12 hours
      description: >-
        It ends with the caller's token. For a caller on the unix socket without a token, it is valid only at this agent,
        until that restarts.
      responses:
        '200':
          description: the login; empty if the caller's browser needs none
          content: {application/json: {schema: {type: object, properties: {value: {type: string}, expires: {type: string, format: date-time}}}}}
        default: *failure
  /v1/status:
    get:
      operationId: status
      tags: [agent]
      summary: Get an overview of the deployment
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
      summary: List the problems and their remedies
      description: |
        Asks every live agent and every cluster, so it takes a few seconds when one does not answer. `framedb status`, `framedb doctor`
        and the web UI show this list. Status.degraded has only what the answering agent knows without asking.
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
      description: >-
        Clusters are sampled on demand, once for all requests within a second. A rate is the difference between two samples
        at least 10 s apart, so the first request returns none.
      responses:
        '200': {description: activity, content: {application/json: {schema: {$ref: '#/components/schemas/Activity'}}}}
        default: *failure
  /v1/traffic:
    get:
      operationId: traffic
      tags: [agent]
      summary: Requests and bytes that each agent and each cluster's master has served since its start
      responses:
        '200':
          description: the totals, in which no byte counts twice
          content:
            application/json:
              schema:
                type: object
                required: [totals, uncounted]
                properties:
                  totals: {type: array, items: {$ref: '#/components/schemas/TrafficTotals'}}
                  uncounted: {type: array, description: 'live agents that did not answer', items: {type: string}}
        default: *failure
  /v1/traffic/node:
    get:
      operationId: nodeTraffic
      tags: [agent]
      summary: This agent's part of /v1/traffic
      responses:
        '200': {description: its totals, content: {application/json: {schema: {$ref: '#/components/schemas/TrafficTotals'}}}}
        default: *failure
  /v1/inputs:
    get:
      operationId: listInputs
      tags: [ingest]
      summary: List the cameras, queues, directories and refused senders of all agents that answer
      parameters: [{name: source, in: query, description: only this source, schema: {$ref: '#/components/schemas/SourceID'}}]
      responses:
        '200':
          description: the inputs and senders
          content:
            application/json:
              schema:
                type: object
                required: [inputs, refused_senders]
                properties:
                  inputs: {type: array, description: as in IngestStatus, items: {type: object, additionalProperties: true}}
                  refused_senders: {type: array, items: {$ref: '#/components/schemas/RefusedSender'}}
        default: *failure
  /v1/backlog/groups:
    get:
      operationId: listGroupBacklogs
      tags: [frames]
      summary: Sum up each named consumer group over the clusters that answer
      responses:
        '200':
          description: the groups, by name
          content:
            application/json:
              schema:
                type: array
                items:
                  type: object
                  required: [record, consumers, waiting]
                  properties:
                    record: {$ref: '#/components/schemas/GroupRecord'}
                    consumers: {type: integer}
                    waiting: {type: integer}
                    ends_in_ms: {type: integer}
        default: *failure
  /v1/backlog/sources:
    get:
      operationId: listSourceBacklogs
      tags: [frames]
      summary: List the consumer groups of some sources and of their chains of stages
      parameters:
      - {name: source, in: query, required: true, description: repeatable, schema: {type: array, maxItems: 100, items: {$ref: '#/components/schemas/SourceID'}}}
      responses:
        '200':
          description: a row for each group and source, on the clusters that answer
          content:
            application/json:
              schema:
                type: array
                items:
                  type: object
                  required: [state, group, cluster, forward, behind]
                  properties:
                    state: {type: object, description: a source as in GroupList, additionalProperties: true}
                    group: {type: string}
                    cluster: {$ref: '#/components/schemas/ClusterName'}
                    consumer: {type: object, description: a consumer as in GroupList, additionalProperties: true}
                    ends_in_ms: {type: integer}
                    forward: {type: boolean, description: the group is a stage}
                    behind: {type: boolean, description: 'frames wait without a consumer, for over 2 s, or while others are dropped despite a keep_last above 1'}
        default: *failure
  /v1/backlog/behind:
    get:
      operationId: listSourcesBehind
      tags: [frames]
      summary: Name the sources on which a consumer group is behind
      responses:
        '200':
          description: the sources of the clusters that answer, by cluster
          content: {application/json: {schema: {type: object, additionalProperties: {type: array, items: {$ref: '#/components/schemas/SourceID'}}}}}
        default: *failure
  /v1/newest:
    get:
      operationId: newestFrames
      tags: [frames]
      summary: The newest frame of each source, a page at a time
      parameters:
      - {name: source, in: query, description: "sources to include; repeatable; default: all", schema: {type: array, items: {$ref: '#/components/schemas/SourceID'}}}
      - {name: allowed, in: query, description: lets a narrow token list the sources that it allows, schema: {type: boolean}}
      - {name: prefix, in: query, description: only sources that begin with this, schema: {type: string}}
      - {name: after, in: query, description: the last source of the previous page, schema: {type: string}}
      - {name: limit, in: query, description: how many sources at most, schema: {type: integer, minimum: 1, maximum: 10000, default: 1000}}
      responses:
        '200': {description: 'one row for each mapping', content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/NewestFrame'}}}}}
        default: *failure
  /v1/session:
    get:
      operationId: session
      tags: [agent]
      summary: Identify the caller and the responding agent
      responses:
        '200': {description: 'the role of the caller', content: {application/json: {schema: {$ref: '#/components/schemas/Session'}}}}
        default: *failure
  /v1/events:
    get:
      operationId: events
      tags: [agent]
      summary: Changes as server-sent events
      description: >-
        Each message carries an Event and is named after Event.op (`put`, `delete`, `reset`). An `index` message with
        {"index": N} follows the last event of each index. Only that message has an id; resume from it with Last-Event-ID or
        ?index=. If the index is 0 or no longer retained, the stream starts with `reset` and all rows. A keepalive comment
        is sent every 15 s. A client that leaves data unread for 15 s is disconnected.
      parameters:
      - {name: table, in: query, description: 'which tables; repeated or with commas; none means all', schema: {type: array, items: {$ref: '#/components/schemas/Table'}}}
      - {name: index, in: query, description: start after this index, schema: {type: integer, minimum: 0, default: 0}}
      - {name: Last-Event-ID, in: header, description: takes precedence over index, schema: {type: string}}
      responses:
        '200': {description: the stream, content: {text/event-stream: {schema: {type: string}}}}
        default: *failure
  /v1/consume:
    get:
      operationId: consume
      tags: [frames]
      summary: Consume frames
      description: |
        Send `Connection: Upgrade` and `Upgrade: framedb-consume`. After the 101 response, both sides send one JSON object
        per line. The consumer sends a Consume and receives Consuming. Each ConsumeRequest then gets one ConsumeAnswer,
        followed by the bytes of its frames in order. A new request ends the wait of the previous one. When the connection
        closes, unacknowledged frames go to other consumers of the group.

        Without `Upgrade`, frames are sent as a multipart response, which browsers can show in an `<img>`. With `count=1`
        the frame is the whole response. A frame counts as acknowledged once it is sent. `X-Framedb-Frame` holds its ID,
        source, time and other details as JSON.
      parameters:
      - {name: source, in: query, description: 'names or patterns with * ? and [a-z]; repeated or with commas', schema: {type: string}}
      - {name: group, in: query, description: the consumer group; without one the consumer gets all frames; refused for web pages of another origin, schema: {type: string}}
      - {name: size, in: query, description: "the size to send; default: the largest", schema: {type: string}}
      - *jpegFormat
      - {name: keep_last, in: query, description: how many frames of a source may wait for the group; by default its own value or else 1, schema: {type: integer, minimum: 1, maximum: 1000000}}
      - {name: last, in: query, description: number of earlier frames that a new group starts with, schema: {type: integer, minimum: 0, maximum: 10000, default: 0}}
      - {name: count, in: query, description: number of frames to send; 0 means unlimited, schema: {type: integer, minimum: 0, default: 0}}
      - {name: node_tag, in: query, description: selects the mapping if a source has several, schema: {type: string}}
      responses:
        '101': {description: the connection now uses the consumer protocol}
        '200': {description: frames, content: {multipart/x-mixed-replace: {schema: {type: string, format: binary}}, image/jpeg: {schema: {type: string, format: binary}}}}
        default: *failure
  /v1/runs/{source}:
    parameters:
    - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/SourceID'}}
    put:
      operationId: updateRun
      tags: [frames]
      summary: Start, pace or end a run
      description: |
        A run is a finite sequence of frames of which the awaited groups lose none. Repeat the request until the state is
        `running`, and then at least every two seconds, at any agent. Send the frames to `/v1/ingest/{source}?spool=false`, each
        with an ID. Pause while 64 frames, or `max_bytes`, are sent beyond `done`; one frame always may be. After the last frame, repeat the request with
        `end` until the state is `ended`. A source has one run at a time; a second one gets `conflict`.
      parameters:
      - {name: wait, in: query, description: 'how long to wait for the start, for `until_done` or for the end', schema: {type: string, example: 250ms}}
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/UpdateRun'}}}}
      responses:
        '200': {description: the run, content: {application/json: {schema: {$ref: '#/components/schemas/Run'}}}}
        default: *failure
  /v1/groups:
    get:
      operationId: listGroups
      tags: [frames]
      summary: List the consumer groups and their backlog
      parameters: [{name: cluster, in: query, description: only those of this cluster, schema: {$ref: '#/components/schemas/ClusterName'}}]
      responses:
        '200': {description: the groups, content: {application/json: {schema: {$ref: '#/components/schemas/GroupList'}}}}
        default: *failure
    post:
      operationId: createGroup
      tags: [frames]
      summary: Create a permanent consumer group
      description: |
        The group collects frames from now on, with or without consumers, and its settings override theirs. A group that consumers
        created becomes permanent and keeps its frames. The error `conflict` names agents that must be upgraded first.
      parameters: &groupKey [{$ref: '#/components/parameters/key'}]
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/CreateGroup'}}}}
      responses:
        '201': &oneGroup {description: the group's record, content: {application/json: {schema: {$ref: '#/components/schemas/GroupRecord'}}}}
        default: *failure
  /v1/groups/{name}:
    parameters: [{name: name, in: path, required: true, schema: {$ref: '#/components/schemas/GroupName'}}]
    get:
      operationId: getGroup
      tags: [frames]
      summary: Get the record of a named consumer group
      responses: {'200': *oneGroup, default: *failure}
    patch:
      operationId: updateGroup
      tags: [frames]
      summary: Change a permanent consumer group
      parameters: *groupKey
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/UpdateGroup'}}}}
      responses: {'200': *oneGroup, default: *failure}
    delete:
      operationId: removeGroup
      tags: [frames]
      summary: Remove a named consumer group and release its frames
      description: The group need not be permanent. The request fails with `conflict` while it has consumers.
      parameters: *groupKey
      responses:
        '200': {description: the group is removed, content: {application/json: {schema: {$ref: '#/components/schemas/RemovedGroup'}}}}
        default: *failure
  /v1/credentials:
    get:
      operationId: credentials
      tags: [agent]
      summary: Passwords; for root and the agent's own user, on the unix socket only
      parameters: [{name: framedb_id, in: query, description: "the instance; default: the deployment's credentials", schema: {$ref: '#/components/schemas/FrameDBID'}}]
      responses:
        '200': {description: credentials, content: {application/json: {schema: {$ref: '#/components/schemas/Credentials'}}}}
        default: *failure
  /healthz:
    get:
      operationId: health
      tags: [agent]
      summary: Liveness check
      responses: {'200': &health {description: alive, content: {application/json: {schema: {$ref: '#/components/schemas/HealthReport'}}}}, default: *failure}
  /readyz:
    get:
      operationId: ready
      tags: [agent]
      summary: Readiness check
      description: The header X-Framedb-Data-Format has the agent's data format, also while it is not ready.
      responses: {'200': *health, default: *failure}
  /metrics:
    get:
      operationId: metrics
      tags: [agent]
      summary: Prometheus metrics
      responses: {'200': {description: metrics, content: {text/plain: {schema: {type: string}}}}, default: *failure}
  /debug/pprof:
    get:
      operationId: listProfiles
      tags: [agent]
      summary: List the agent's Go profiles; only on the unix socket
      responses: {'200': {description: one name in each line, content: {text/plain: {schema: {type: string}}}}, default: *failure}
  /debug/pprof/{profile}:
    get:
      operationId: getProfile
      tags: [agent]
      summary: A profile for go tool pprof, or a trace; only on the unix socket
      parameters:
        - {name: profile, in: path, required: true, description: 'such as profile (CPU time), heap, goroutine or trace', schema: {type: string}}
        - {name: seconds, in: query, description: 'how long to record profile (default 30) or trace (default 1, at most 10)', schema: {type: integer, minimum: 1, maximum: 300}}
        - {name: debug, in: query, description: 1 or 2 return the other profiles as text, schema: {type: integer, minimum: 0, maximum: 2, default: 0}}
      responses:
        '200':
          description: the profile
          content: {application/octet-stream: {schema: {type: string, format: binary}}, text/plain: {schema: {type: string}}}
        default: *failure
  /openapi.json:
    get:
      operationId: openapi
      tags: [agent]
      summary: This document
      responses: {'200': {description: this document, content: {application/json: {schema: {type: object, additionalProperties: true}}}}, default: *failure}

components:
  securitySchemes:
    token: {type: http, scheme: bearer, description: 'an API token; root and the user of the agent need none on its unix socket'}
    basic: {type: http, scheme: basic, description: 'an API token as the password, with any user name'}
  parameters:
    wait: {name: wait, in: query, description: 'how long to wait until it is done, such as 90s, or in seconds; at most 10m. A cluster that is not ready by then gives 504, except with 0', schema: {type: string, default: 120s}}
    key: {name: Idempotency-Key, in: header, description: makes it safe to repeat the request for ten minutes, schema: {type: string, maxLength: 128}}
    index: {name: index, in: query, description: block until something changes after this index; 0 does not block, schema: {type: integer, minimum: 0, default: 0}}
    blockingWait: {name: wait, in: query, description: maximum time to block if index is given; at most 10m, schema: {type: string, default: 5m}}
    consistent: {name: consistent, in: query, allowEmptyValue: true, description: "request a linearizable read, which includes every change that any agent has acknowledged", schema: {type: string, enum: ['', 'true', '1', 'false', '0']}}
    minIndex: {name: X-Framedb-Min-Index, in: header, description: "minimum index of the response, such as that of your last write through another agent", schema: {type: integer, minimum: 0}}
  headers:
    Staleness: {description: milliseconds since the last contact with the leader; 0 on the leader, schema: {type: integer, minimum: 0}}
    Index: {description: "index of the state in this response; pass it as ?index= to wait for changes", schema: {type: integer, minimum: 0}}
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
            properties:
              success: {const: true}
              result: {$ref: '#/components/schemas/SeedClusterInfo'}
              warnings: {type: array, items: {type: string}, description: 'the unknown fields of the request, which had no effect; other routes outside /v1 report them likewise'}
    SeedPressure:
      description: the number of sources whose writers were notified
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
      description: the persistent instance
      content:
        application/json:
          schema:
            type: object
            required: [success, result]
            properties: {success: {const: true}, result: {$ref: '#/components/schemas/SeedStorage'}, port: {$ref: '#/components/schemas/Port'}}
    SeedMemory:
      description: the in-memory instance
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
        age_ms: {type: integer, description: how long the problem has lasted}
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
              unreachable: {type: string, description: why the query failed; the numbers are then the last known ones}
        rates:
          type: array
          description: the oldest first
          items:
            type: object
            required: [until, duration_ms, frames, bytes, acknowledged]
            properties:
              until: {type: string, format: date-time}
              duration_ms: {type: integer, description: length of the interval that ends at `until`}
              frames: {type: number, description: frames written per second}
              bytes: {type: number, description: frames written per second}
              acknowledged: {type: number, description: 'frames each second, once for each consumer group'}
    TrafficTotals:
      type: object
      description: >-
        An agent counts all its requests for objects, and the bytes for persistent instances.
        A cluster's master counts the bytes of all its clients.
      required: [run, at, requests, received_bytes, sent_bytes]
      properties:
        node: {type: string, description: present for an agent}
        cluster: {type: string, description: present for a master}
        run: {type: string, description: identifies the process; subtract only the totals of one run}
        at: {type: string, format: date-time}
        requests: {type: integer, description: 0 for a master}
        received_bytes: {type: integer}
        sent_bytes: {type: integer}
    NewestFrame:
      type: object
      required: [source_id, node_tag, cluster]
      properties:
        source_id: {$ref: '#/components/schemas/SourceID'}
        node_tag: {$ref: '#/components/schemas/NodeTag'}
        cluster: {$ref: '#/components/schemas/ClusterName'}
        frame: {type: string, description: '<source>?<updates>?<restarts>__<n>; absent when there is none in memory'}
        at: {type: string, format: date-time, description: capture time; absent if unknown}
        stored_at: {type: string, format: date-time, description: when FrameDB learned of the frame; absent if unknown}
        age_ms: {type: integer, description: how long ago that was}
        ended: &runEnded {type: boolean, description: the end of a run has followed the newest frame}
        sizes: {type: object, description: bytes of each size, additionalProperties: {type: integer}}
        format: {type: string}
        meta: {description: "the writer's JSON; only for sources that the request names"}
        stage: &stage
          type: object
          description: set for a stage's source, which the agents map, move and unmap
          required: [group, parent, origin]
          properties:
            group: {$ref: '#/components/schemas/GroupName'}
            parent: {$ref: '#/components/schemas/SourceID'}
            origin: {$ref: '#/components/schemas/SourceID'}
        stages: {type: array, items: {type: string}, description: "the sources of this source's stages, the last stage last; only for a source that the request names"}
        results: {type: array, items: {type: string}, description: "the sources that may have recorded results of this source's frames; likewise"}
        rotate: {type: integer, description: "the degrees by which a camera's frames are turned against its recorded video; likewise"}
        frames_total: {type: integer, description: "grows by one with each frame, and may start again; only differences have a meaning"}
        unreachable: {type: string, description: why the query failed; the other fields are then the last known ones}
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
              meta: {description: "the writer's JSON"}
        total: {type: integer, description: how many are in memory}
    Session:
      type: object
      required: [node, version, tokens, role]
      properties:
        node: {$ref: '#/components/schemas/NodeName'}
        version: {type: string}
        personal: {type: boolean, description: whether this is a user's personal agent}
        tokens: {type: boolean, description: 'whether the caller has sent a token, or would need one over TCP'}
        name: {type: string, description: the token's name}
        role: {type: string, enum: [consumer, reader, writer, admin]}
        sources: {type: array, items: {type: string}, description: the patterns of a narrow token's sources; absent for other tokens}
        instances: {type: array, items: {type: string}, description: the patterns of a narrow token's instances}
        s3_url: {type: string, description: the agent's S3 endpoint; absent without s3_listen}
    GroupName: {type: string, pattern: '^[A-Za-z0-9][A-Za-z0-9_.@-]*$', maxLength: 100}
    UpdateRun:
      type: object
      required: [run]
      additionalProperties: false
      properties:
        run: {type: string, pattern: '^[A-Za-z0-9]{16,64}$', description: an ID that the writer chooses}
        wait_for: {type: array, maxItems: 100, items: {$ref: '#/components/schemas/GroupName'}, description: 'the awaited groups, of the source or of the stages behind it; default: permanent groups and named groups with consumers, or else the first named group'}
        await_readers: {type: boolean, description: 'without `wait_for`: also wait until each awaited stage has a reader or a recording'}
        job: {type: string, pattern: '^[A-Za-z0-9]{16,64}$', description: 'the same for runs that resume one another. A run replaces an earlier one of its job at once, and its end reaches only consumers that were connected at one of its requests'}
        unordered: {type: boolean, description: stages with `spread` hand each frame on at once}
        window: {type: integer, minimum: 0, maximum: 4096, description: 'sets the `window` of the response'}
        name_failures: {type: boolean, description: 'ask for `progress.failed`, from the first request on'}
        noted: {type: array, maxItems: 4096, items: {type: string}, description: frames of `progress.failed` that need not be repeated}
        clusters: {type: array, items: {type: string}, description: 'those of the response, once the run has started'}
        frames: {type: integer, minimum: 0, description: how many frames are stored}
        until_done: {type: integer, description: wait until `done` is at least this value}
        progress: {type: boolean, description: 'ask for `progress`; `frames` must then be exact, with no frame on its way'}
        end: {type: boolean, description: no frame follows}
        abort: {type: boolean, description: end the run at once; needs `error`}
        error: {type: string, maxLength: 1024, description: 'with `end` or `abort`: why the run is incomplete'}
    Run:
      type: object
      required: [state, done]
      properties:
        state: {type: string, enum: [waiting, running, ended]}
        awaited: {type: array, items: {type: string}, description: the groups that get every frame}
        missing: {type: array, items: {type: string}, description: the awaited groups without a consumer}
        unread: {type: array, items: {type: string}, description: the stages for whose readers the run waits}
        window: {type: integer, description: 'how far the writer may be ahead of `done`; by default 64, or what the consumers'' batches need'}
        clusters: {type: array, items: {type: string}}
        done: {type: integer, description: how many frames all awaited groups have finished; negative while they work on earlier frames}
        announced: {type: integer, description: 'how many frames the source has got since the run began, on the cluster that has the most; absent while it waits and after an abort'}
        max_bytes: {type: integer, description: 'the run''s share of the memory, which changes as other runs come and go; absent for no limit'}
        error: {type: string, description: why the run has failed; absent if every frame was acknowledged}
        progress:
          type: object
          properties:
            unfinished: {type: array, items: {type: string}, description: 'the frames that an awaited group has not acknowledged, behind stages too, by the names that they were stored under'}
            failed:
              type: array
              description: the frames that an awaited group has given up, until `noted` names them
              items:
                type: object
                required: [frame, group, reason]
                properties:
                  frame: {type: string}
                  group: {type: string}
                  reason: {type: string, enum: [failed, lost, without_size]}
                  message: {type: string, description: the last reason with which a consumer has returned the frame}
            missed: {type: boolean, description: 'a frame that `failed` does not name has failed or was lost, so others may be unfinished too'}
    CreateGroup:
      type: object
      required: [group, sources]
      additionalProperties: false
      properties:
        group: {$ref: '#/components/schemas/GroupName'}
        sources: &groupSources {type: array, minItems: 1, maxItems: 1000, items: {type: string}, description: 'names, or patterns with * ? and [a-z]; they need not be mapped'}
        keep_last: &groupKeepLast {type: integer, minimum: 1, maximum: 1000000, description: how many frames of a source may wait; 1 for a new group}
        spread: &groupSpread {type: boolean, description: several consumers may have frames of one source at the same time}
        node_tag: &groupTag {type: string, description: the copy to read of sources that are mapped on several node tags; empty for any}
        forward: &groupForward {type: boolean, description: 'the group is a stage, which hands frames on to the sources GROUP.ORIGIN; its name has no dot'}
    UpdateGroup:
      type: object
      description: Fields that are absent stay as they are. `sources` replaces the whole list.
      additionalProperties: false
      properties: {sources: *groupSources, keep_last: *groupKeepLast, spread: *groupSpread, node_tag: *groupTag, forward: *groupForward}
    GroupRecord:
      type: object
      required: [group, permanent, sources, keep_last, create_index, modify_index]
      properties:
        group: {$ref: '#/components/schemas/GroupName'}
        permanent: {type: boolean, description: false for a group that ends ten minutes after its last consumer has left}
        sources: {type: array, items: {type: string}, description: 'the names and patterns of a permanent group, or else those that consumers asked for'}
        keep_last: *groupKeepLast
        spread: *groupSpread
        node_tag: *groupTag
        forward: *groupForward
        skipped: {type: object, additionalProperties: {type: string}, description: the reason for each matching source that a stage cannot read}
        create_index: {type: integer}
        modify_index: {type: integer}
    RemovedGroup:
      type: object
      required: [group, frames]
      properties:
        group: {$ref: '#/components/schemas/GroupName'}
        frames: {type: integer, description: how many frames were still waiting}
    GroupList:
      type: object
      required: [groups]
      properties:
        groups: {type: array, items: {$ref: '#/components/schemas/Group'}}
        records: {type: array, description: 'the named groups, also those without a mapped source', items: {$ref: '#/components/schemas/GroupRecord'}}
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
              ended: *runEnded
        events:
          type: array
          description: the newest 100 of each cluster, the oldest first
          items:
            type: object
            required: [at_ms, kind, cluster]
            properties:
              at_ms: {type: integer, description: Unix time in milliseconds}
              kind: {enum: [group_ended, frame_failed, consumer_left, announcements_interrupted]}
              cluster: {$ref: '#/components/schemas/ClusterName'}
              group: {type: string}
              frame: {type: string, description: the key of the frame that failed}
              file: {type: string, description: the field `file` of its meta}
              reason: {type: string, description: the last reason with which a consumer has returned it}
              node: {type: string, description: node of the consumer that left}
              client: {type: string, description: the consumer that left}
              frames: {type: integer, description: how many the consumer held or the agent announced late}
              for_ms: {type: integer, description: how long announcements were interrupted}
        unreachable: {type: object, description: clusters that could not be queried, additionalProperties: {type: string}}
    Group:
      type: object
      required: [group, cluster, node_tag, keep_last, consumers, sources]
      properties:
        group: {type: string, description: the group's name; a consumer's private group starts with ~}
        cluster: {$ref: '#/components/schemas/ClusterName'}
        node_tag: {$ref: '#/components/schemas/NodeTag'}
        keep_last: {type: integer, description: how many frames of a source may wait}
        spread: {type: boolean, description: several consumers may have frames of one source at the same time}
        permanent: {type: boolean, description: the group never ends}
        ends_in_ms: {type: integer, description: the time until a group without a consumer ends}
        consumers:
          type: array
          items:
            type: object
            required: [id, node]
            properties:
              id: {type: string}
              node: {type: string, description: node of the consumer's agent}
              client: {type: string}
              pinned_bytes: {type: integer, description: the shared memory that its views occupy if that is at least half of its quota}
        sources: {type: array, items: {$ref: '#/components/schemas/GroupSource'}}
    GroupSource:
      type: object
      required: [source, waiting, lag_ms, pending, acknowledged, dropped, failed, lost, redelivered, without_size]
      properties:
        source: {$ref: '#/components/schemas/SourceID'}
        consumer: {type: string, description: ID of the consumer that receives the frames}
        remote: {type: boolean, description: the consumer is on another node than the source's pixels}
        waiting: {type: integer}
        lag_ms: {type: integer, description: the age of the oldest frame that waits}
        pending: {type: integer, description: given to a consumer and not acknowledged}
        pending_ms: {type: integer, description: the time since the oldest pending frame was delivered}
        oldest_pending:
          type: object
          required: [frame, consumer]
          properties:
            frame: {type: string, description: its key}
            file: {type: string, description: the field `file` of its meta}
            consumer: {type: string, description: ID of the consumer that has it}
        newest_ms: {type: integer, description: the age of the source's newest frame}
        ended: *runEnded
        acknowledged: {type: integer}
        forwarded: {type: integer, description: the acknowledged frames that a stage has handed on}
        dropped: {type: integer, description: frames dropped because more than keep_last were waiting}
        failed: {type: integer, description: frames dead-lettered after three deliveries}
        lost: {type: integer, description: gone from Redis before they were read}
        redelivered: {type: integer}
        without_size: {type: integer, description: without the size that the consumer asked for}
        last_minute:
          type: object
          description: the frames that the group has acknowledged in the last minute; absent without any
          required: [fps, median_ms, p99_ms, age_median_ms, age_p99_ms]
          properties:
            fps: {type: number}
            dropped: {type: integer, description: the missed frames that they have reported}
            median_ms: {type: number, description: from a frame's delivery to its acknowledgement}
            p99_ms: {type: number}
            age_median_ms: {type: number, description: from its capture to its acknowledgement}
            age_p99_ms: {type: number}
        unreported: {type: integer, description: missed frames that the next delivery reports as dropped}
    ClusterName: {type: string, minLength: 1, maxLength: 40, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'}
    FrameDBID: {type: string, minLength: 1, maxLength: 63, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'}
    NodeTag: {type: string, minLength: 1, maxLength: 63, pattern: '^[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$'}
    NodeName: {type: string, minLength: 1, maxLength: 128, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'}
    SourceID: {type: string, minLength: 1, maxLength: 200, pattern: '^[A-Za-z0-9][-A-Za-z0-9_.:@]*$', description: without "__"}
    Replicas: {type: integer, minimum: 1, maximum: 100, description: 'Redis members in all, the master among them'}
    Quorum: {type: integer, minimum: 1, maximum: 100, description: 'how many Sentinels must agree that the master is down; at most replicas'}
    Port: {type: integer, minimum: 0, maximum: 65535}
    Phase: {enum: [creating, ready, degraded, removing, unknown], description: 'unknown takes the place of ready while a node that is down keeps the owner from reporting; events do not have it'}
    IngestResult:
      type: object
      properties:
        frame: {type: string, description: "the frame's key; for a duplicate, the key from the first attempt"}
        level: {type: string, description: "the level reached: the requested one, or durable if the frame is spooled"}
        duplicate: {type: boolean, description: an earlier attempt already stored the frame}
        error: {$ref: '#/components/schemas/FrameError'}
        retry_after_ms: {type: integer, minimum: 1, description: "suggested delay before retrying the frame, if any"}
        end:
          type: object
          description: the only field of a stream's last line
          required: [frames, failed]
          properties:
            frames: {type: integer}
            failed: {type: integer}
            omitted: {type: integer, description: "number of final frames without a result line, because too many lines were unread during the stream"}
            error: {$ref: '#/components/schemas/FrameError'}
    FrameError:
      type: object
      required: [code, message]
      properties:
        code: {type: string}
        message: {type: string}
        field: {type: string}
    RefusedSender:
      type: object
      description: a sender with at least three refused frames in a row, the latest within ten minutes
      required: [source_id, node, sender, frames, reason]
      properties:
        source_id: {$ref: '#/components/schemas/SourceID'}
        node: {type: string}
        sender: {type: string, description: its address and program}
        frames: {type: integer, description: refusals since its last accepted frame}
        reason: {type: string, description: of the latest refusal}
    IngestStatus:
      type: object
      required: [node, memory_bytes, spool_frames, spool_bytes, lag_ms, lanes, inputs]
      properties:
        node: {type: string}
        memory_bytes: {type: integer}
        spool_frames: {type: integer}
        spool_bytes: {type: integer}
        lag_ms: {type: integer, description: age of the oldest frame on disk}
        memory_limit_bytes: {type: integer, description: the limit of memory_bytes}
        local_limit_bytes: {type: integer, description: the shared memory that local sources may take}
        refused_senders: {type: array, items: {$ref: '#/components/schemas/RefusedSender'}}
        lanes:
          type: array
          items:
            type: object
            required: [source_id, target, frames, bytes, memory_frames, spool_frames, spool_bytes, lag_ms]
            properties:
              source_id: {$ref: '#/components/schemas/SourceID'}
              target: {type: string, description: 'tag:<node tag> or framedb:<ID>'}
              frames: {type: integer, description: frames written since the queue was created; resets after an idle period}
              bytes: {type: integer}
              memory_frames: {type: integer}
              spool_frames: {type: integer}
              spool_bytes: {type: integer}
              lag_ms: {type: integer}
              trouble: {type: string, description: why the frames cannot be written}
        inputs:
          type: array
          description: the queues, directories and cameras that this agent fetches frames from by itself. With `source`, its camera is listed wherever it runs
          items:
            type: object
            required: [source_id, refused]
            properties:
              source_id: {$ref: '#/components/schemas/SourceID'}
              queue: {type: object, additionalProperties: true, description: as in IngestionSpec}
              directory: {type: object, additionalProperties: true, description: as in IngestionSpec}
              camera: &cameraStatus
                type: object
                required: [url, node, state, fps, frames, dropped, restarts]
                properties:
                  url: {type: string, description: masked}
                  node: {type: string, description: the node that runs the camera}
                  state: {enum: [connecting, streaming, down]}
                  cause: {type: string, description: 'why it is down, such as unreachable, login refused or no pictures'}
                  size: {type: string, description: the camera's own resolution}
                  fps: {type: number, description: the rate of decoded frames in the last seconds}
                  frames: {type: integer, description: frames decoded since this agent took the camera}
                  dropped: {type: integer, description: those that were not stored}
                  skipped: {type: integer, description: "frames that on_demand has left out, which are not among dropped"}
                  decode_errors: {type: integer, description: frames that arrived damaged}
                  raw_bytes: {type: integer, description: what all sizes of one frame take as raw pixels}
                  sends_jpeg: {type: boolean, description: the camera sends JPEGs over HTTP}
                  pixel_path: {type: string, enum: [direct, socket], description: "how raw pixels leave ffmpeg; direct takes one copy"}
                  pixel_path_reason: {type: string, description: why they take the socket}
                  record_state: {enum: [connecting, streaming, down], description: that of the stream of `record.url`}
                  record_trouble: {type: string, description: why that stream is down}
                  record_restarts: {type: integer}
                  modify_index: {type: integer, description: that of the settings with which it runs; absent if they are outdated}
                  restarts: {type: integer}
              refused: {type: integer, description: elements or files dead-lettered since the input started}
              refusal: {type: string, description: the reason for the latest dead letter}
              trouble: {type: string, description: why nothing can be fetched now}
              skipped:
                type: array
                description: skipped files of the directory, by reason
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
        linked: {type: boolean, description: 'a link shows the file, and its checksum is a stamp, not a hash of its bytes'}
        damaged: {type: boolean, description: 'in a listing: its metadata cannot be read, or a bucket has found its bytes damaged; restore, replace or delete it'}
    WatchEntry:
      allOf:
        - $ref: '#/components/schemas/ObjectInfo'
        - type: object
          required: [cursor]
          properties:
            cursor: {type: string, description: resumes the watch after this entry}
            restarted: {type: boolean, description: "the bucket's database was restored or replaced, so the watch begins again with the existing objects"}
    WatchPage:
      type: object
      required: [entries, cursor]
      properties:
        entries: {type: array, items: {$ref: '#/components/schemas/WatchEntry'}}
        cursor: {type: string, description: resumes the watch after all entries}
    ObjectPage:
      type: object
      required: [objects]
      properties:
        objects: {type: array, items: {$ref: '#/components/schemas/ObjectInfo'}}
        next: {type: string, description: "pass it as ?cursor= for the next page; absent on the last page"}
        folders: {type: array, description: "with ?delimiter=, the key prefixes up to the delimiter", items: {type: string}}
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
        retry_after_ms: {type: integer, minimum: 1, description: "Retry-After in milliseconds, if any"}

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
        serviceIp: {type: string, description: "a Sentinel's host; the master's name there is mymaster"}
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
        resources:
          type: object
          additionalProperties: true
          description: >-
            Requests and limits of the Redis container: cpu, memory, ephemeral-storage. By default Redis requests 50m of CPU, and
            64 MiB plus the max_memory that you set. Its memory limit is 1.5 x max_memory + 1088 MiB. With a limit, Sentinel and
            the exporter get one too (256 MiB, or 500m). A CPU limit stalls Redis.
        priority_class: {type: string}
        storage_class: {type: string, description: for new volumes of a cluster with backup}
        storage_size: {type: string, description: 'such as 50Gi; a larger size also grows bound volumes, if their class allows expansion'}
        annotations: {type: object, additionalProperties: {type: string}, description: added to the pods}
        labels: {type: object, additionalProperties: {type: string}, description: 'added to the pods and to all other objects except volumes; app, release, role, framedb, framedb/* and app.kubernetes.io/managed-by are reserved'}
    CreateCluster:
      type: object
      required: [name, node_tag, replicas, quorum]
      additionalProperties: false
      properties:
        name: {$ref: '#/components/schemas/ClusterName'}
        <<: &spec
          node_tag: {$ref: '#/components/schemas/NodeTag'}
          node: {type: string, description: 'the node of the tag on which the cluster stays; it is never recreated elsewhere, and is removed with the node; chosen at creation'}
          replicas: {$ref: '#/components/schemas/Replicas'}
          quorum: {$ref: '#/components/schemas/Quorum'}
          <<: &settings
            enable_metrics: {type: boolean}
            tls: {type: boolean, description: 'Redis and Sentinel accept only TLS on their TCP ports'}
            backup: {type: boolean, description: append-only file}
            across_nodes: {type: boolean, description: 'each member runs on a different node of the tag; needs 3 replicas and 3 nodes, and is chosen at creation. With the process driver, it is the default for 3 or more members with a lower quorum, if the tag has a permanent node for each'}
            recreate_empty: {type: boolean, description: 'with the process driver and without backup, another node recreates the cluster empty while its only node is down'}
            max_memory: {type: integer, minimum: 0, description: "memory limit of each member in bytes, at least 1048576; 0 sets no explicit limit"}
            max_memory_default: {type: boolean, description: 'max_memory was chosen by FrameDB, as none was given'}
            max_memory_policy: {enum: ['', noeviction, allkeys-lru, allkeys-lfu, allkeys-random, volatile-lru, volatile-lfu, volatile-random, volatile-ttl]}
            down_after_ms: {type: integer, description: '100 to 3600000, 0 is the default, 60000, or 5000 with across_nodes'}
            failover_timeout_ms: {type: integer, description: '1000 to 3600000, 0 is the default: 18000, or 4000 across nodes'}
            parallel_syncs: {type: integer, description: '1 to 100, 0 is the default, 1'}
            kubernetes: {$ref: '#/components/schemas/KubernetesSpec'}
          settings: {type: object, additionalProperties: {type: string, maxLength: 64}, description: 'parameters of redis.conf that all members have, such as {"hz": "20"}; a refusal lists those that may be set'}
          metadata: &clusterMetadata {type: object, additionalProperties: true, description: user data that is stored and returned with the cluster; at most 4 KiB}
    UpdateCluster:
      type: object
      additionalProperties: false
      properties:
        replicas: {$ref: '#/components/schemas/Replicas'}
        quorum: {$ref: '#/components/schemas/Quorum'}
        <<: *settings
        metadata: *clusterMetadata
        settings: {type: object, additionalProperties: {type: [string, 'null'], maxLength: 64}, description: "sets the named parameters; null removes one, but members keep its value until they restart"}
    Cluster:
      type: object
      required: [name, node_tag, replicas, quorum, enable_metrics, backup, max_memory_policy, down_after_ms, failover_timeout_ms, parallel_syncs, generation, status, create_index, modify_index]
      properties:
        name: {$ref: '#/components/schemas/ClusterName'}
        <<: *spec
        placement: {type: array, items: {$ref: '#/components/schemas/NodeName'}, description: 'the node of each member, by ordinal; only with across_nodes and the process driver'}
        generation: {type: integer}
        status:
          type: object
          required: [phase, observed_generation, ready_members, owner_epoch]
          properties:
            phase: {$ref: '#/components/schemas/Phase'}
            reason: {type: string}
            observed_generation: {type: integer}
            tls: {type: string, enum: [switching, 'on'], description: 'how Redis and Sentinel are reached over TCP; absent for plaintext'}
            ready_members: {type: integer}
            stable_address: {$ref: '#/components/schemas/Endpoint'}
            master: {$ref: '#/components/schemas/FrameDBID'}
            owner: {$ref: '#/components/schemas/NodeName'}
            owner_epoch: {type: integer}
            down_at_drain: {type: boolean, description: the owner was already down when its node was drained}
            stamp: {type: integer, description: dates data that most members of a cluster with backup have had}
            forced_master: {$ref: '#/components/schemas/FrameDBID'}
            partial_loss:
              type: object
              description: the latest event that may have lost some of the data
              required: [at, cause, master]
              properties:
                at: {type: string, format: date-time}
                cause: {type: string, description: 'forced, older_data or outdated_master; later versions may add causes'}
                master: {$ref: '#/components/schemas/FrameDBID'}
            data_loss:
              type: object
              description: the latest loss of all frames
              required: [at, keys]
              properties:
                at: {type: string, format: date-time}
                keys: {type: integer, description: 'the last observed number of keys, or -1'}
                recreated: {type: boolean, description: neither processes nor files were left}
                planned: {type: boolean, description: the cluster restarted after its node was drained}
                from: {$ref: '#/components/schemas/NodeName'}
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
        health: {enum: [healthy, syncing, unreachable, stopped, unknown]}
        reason: {type: string}
        host: {type: string}
        port: {$ref: '#/components/schemas/Port'}
        tls: {type: string, enum: [switching, 'on'], description: 'how Redis and Sentinel are reached over TCP; absent for plaintext'}
        sentinel_port: {$ref: '#/components/schemas/Port'}
        joined_members: {type: integer, description: 'how many members of the cluster count for the wait for replicas; a new member counts once it has been in sync'}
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
        stage: *stage
        placed: &placed {type: boolean, description: "FrameDB may move the mapping within its tag: for a drain, after a death, and to balance."}
        restart_index: {type: integer, description: the log index at which the mapping last left a dead node}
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
        placed: *placed
    UpdateMapping:
      type: object
      additionalProperties: false
      minProperties: 1
      maxProperties: 1
      properties:
        cluster: {$ref: '#/components/schemas/ClusterName'}
        metadata: {$ref: '#/components/schemas/Metadata'}
        placed: *placed
    Move:
      type: object
      required: [source_id, node_tag, from, to]
      properties:
        source_id: {$ref: '#/components/schemas/SourceID'}
        node_tag: {$ref: '#/components/schemas/NodeTag'}
        from: {$ref: '#/components/schemas/ClusterName'}
        to: {$ref: '#/components/schemas/ClusterName'}
        camera: {type: boolean, description: The decoding of a camera moves too.}
    DrainStatus:
      type: object
      required: [pending, staying]
      properties:
        pending: {type: array, description: what the drain waits for, items: {$ref: '#/components/schemas/DrainItem'}}
        staying: {type: array, description: what the drain does not move, items: {$ref: '#/components/schemas/DrainItem'}}
        handover: {type: string, description: 'what other nodes have yet to take over, such as a vote'}
        drained: {type: boolean, description: 'the drain is complete, and nothing stays'}
    DrainItem:
      type: object
      required: [reason]
      properties:
        source_id: {$ref: '#/components/schemas/SourceID'}
        cluster: {$ref: '#/components/schemas/ClusterName'}
        reason: {type: string}
        command: {type: string, description: a shell command that moves it}
        framedb_id: {type: string, description: a persistent instance whose data is only on the node}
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
              count: {type: integer, description: remaining reference count; -1 if there is no count key}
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
        keys: {type: integer, description: number of keys scanned}
        suspects: {type: object, description: "orphaned keys still in the grace period, by kind: data, count, spent", additionalProperties: {type: integer}}
        found: {type: object, description: keys orphaned for the whole grace period, additionalProperties: {type: integer}}
        unlinked: {type: integer, description: number of keys unlinked}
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
        memory: {type: integer, description: bytes available to the node's instances}
        max_cameras: {type: integer, description: the agent's setting; absent if there is no limit}
        draining: {type: boolean, description: The node takes no further work.}
        cordoned: {type: boolean, description: 'Kubernetes has cordoned the node or is about to remove it, so it is draining.'}
        drain_requested: {type: boolean, description: A user has also drained the cordoned node. That drain outlasts the cordon.}
        ephemeral: {type: boolean, description: 'The node may vanish without a warning. It votes only while each permanent agent is cordoned or gone, and gets a bucket only when it is named.'}
        control_plane: {type: boolean, description: "The node has the taint of Kubernetes' control plane, and gets a bucket only when it is named."}
        deleted: {type: boolean, description: 'The agent is dead, and Kubernetes has had no such node for forget_deleted_after.'}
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
        last_contact_ms: {type: integer, description: milliseconds since the last contact with the leader}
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
    StoragePassword: {type: string, maxLength: 128, description: the database password; the deployment's password if absent or empty. It is never returned}
    Engine: {enum: [tidb, mariadb, mysql, sqlite], description: the database engine; absent until the server was queried}
    StorageReplicas:
      type: object
      additionalProperties: false
      description: number of servers of each kind; 0 or absent means 1 on creation and no change in an update
      properties: &storageReplicas
        pd: {type: integer, minimum: 0, maximum: 100}
        tikv: {type: integer, minimum: 0, maximum: 100}
        tidb: {type: integer, minimum: 0, maximum: 100}
    StorageParameters:
      type: object
      additionalProperties: false
      description: >-
        objects in the form of each server's configuration file; other engines than TiDB read their system variables from
        tidb. At most 64 KiB
      properties: &storageParameters
        pd: {type: object, additionalProperties: true}
        tikv: {type: object, additionalProperties: true}
        tidb: {type: object, additionalProperties: true}
    StoragePods:
      type: object
      additionalProperties: false
      description: settings of the pods, only on Kubernetes; an update replaces all of them
      properties:
        tolerations: {type: array, items: {type: object, additionalProperties: true}, description: as in a pod}
        resources: {type: object, additionalProperties: true, description: 'cpu and memory for each of pd, tikv and tidb; each value is request and limit'}
    ExternalStorage:
      type: object
      required: [address]
      additionalProperties: false
      description: >-
        A server that exists already, which FrameDB uses and never starts or stops. An update replaces the user, the database
        and TLS too, but a bucket keeps the name of its database.
      properties:
        address: {type: string, description: 'host:port'}
        fallbacks: {type: string, description: 'up to 15 further host:port of the same database, separated by commas; all clients use the one that status.url names'}
        user: {type: string, description: default root}
        database: {type: string, description: default framedb}
        tls: {type: boolean}
        ca: {type: string, description: 'certificates in PEM format that verify the server instead of those of the system; requires tls'}
    BackupPlan:
      type: object
      required: [schedule, target]
      additionalProperties: false
      description: scheduled backups; in an update, an empty schedule and target disable them
      properties:
        schedule: {type: string, description: 'a cron line of five fields in UTC, or @every 6h, @daily and the like'}
        target: {type: string, description: "a backup target of the agents' configuration; for a personal agent, the absolute path of a directory"}
        keep: {type: integer, minimum: 0, description: how many complete backups stay; 0 keeps all}
    Job:
      type: object
      required: [bucket, name, folder, version, done, left, failed, read_locally, read_remotely, workers]
      properties:
        bucket: {$ref: '#/components/schemas/FrameDBID'}
        name: {type: string}
        folder: {type: string, description: the prefix of the inputs' keys}
        directory: {type: string, description: 'the path that the folder shows, for a job on a directory'}
        kind: {enum: [image, video, audio, table]}
        include: {type: array, description: 'of the last run; the counts cover what it, kind and exclude select', items: {type: string}}
        exclude: {type: array, items: {type: string}}
        version: {type: string}
        other_case: {type: integer, description: objects that include leaves out only because of letter case}
        left_out: {type: string, description: "what the folder has beside the job's objects", examples: ['200 .xml, 10 symbolic links']}
        drift: {type: string, description: 'a line for the linked files that have vanished during the run, and one for those that have appeared'}
        missing_inputs: {type: integer, description: 'the results whose files are gone; only at the end of a stream of results'}
        scan_error: {type: string, description: 'why the directory could not be scanned; only at the end of a stream of results'}
        files: {type: string, description: 'the file or pattern that the counts cover: that of the request, or else of the last run'}
        selects_file: {type: boolean, description: whether the caller or the last run of the chain's first step would select `file`}
        unmatched: {type: string, description: a line for each pattern that matches no object}
        stopped: {type: string, description: 'why the last run has stopped a worker as broken, while objects are left and no worker runs'}
        done: {type: integer}
        left: {type: integer}
        failed: {type: integer}
        parts:
          type: object
          description: the rows or frames of the objects, once a worker has counted some
          required: [unit, done, left, failed]
          properties:
            unit: {enum: [rows, frames]}
            done: {type: integer}
            left: {type: integer}
            failed: {type: integer}
            estimated: {type: boolean, description: '`left` is an estimate'}
            per_second: {type: number}
            left_ms: {type: integer, description: the time left at that rate}
        reused: {type: integer, description: 'linked files with other times whose bytes the present run has found to be the same'}
        earlier_left: {type: integer, description: objects that an earlier step of the chain has not processed yet}
        earlier_failed: {type: integer, description: objects that have failed in an earlier step}
        earlier_job: {type: string, description: the first step that lacks results}
        counting: {type: boolean, description: not all objects have been counted yet}
        paused: {type: string, description: 'what holds the job up, such as a full disk'}
        read_locally: {type: integer, description: done objects whose worker ran on their node}
        read_remotely: {type: integer, description: done objects whose worker ran on another node}
        workers: {type: integer}
        in_work:
          type: array
          description: at most 100, the longest running first
          items:
            type: object
            required: [bucket, key, node, running_ms]
            properties: {bucket: {type: string}, key: {type: string}, node: {type: string}, running_ms: {type: integer}}
        failures:
          type: array
          description: at most 100
          items: &jobFailure
            type: object
            required: [bucket, key, message, time]
            properties:
              bucket: {type: string}
              key: {type: string}
              message: {type: string}
              traceback: {type: string}
              node: {type: string, description: where the last attempt ran}
              time: {type: string, format: date-time}
              crashes: {type: integer, description: workers that died while they processed this object}
        unreachable: {type: array, description: buckets of a set whose objects are missing from the counts, items: {type: string}}
    JobOutcome:
      type: object
      description: an input that has neither a result nor a failure is left to do
      required: [bucket, job, input]
      properties:
        bucket: {type: string}
        job: {type: string}
        input: {$ref: '#/components/schemas/ObjectInfo'}
        result: {$ref: '#/components/schemas/ObjectInfo'}
        failure: *jobFailure
    ChangedJob:
      type: object
      required: [results, failures]
      properties:
        results: {type: integer, description: deleted results}
        failures: {type: integer, description: 'failures that were deleted, or will be tried again'}
        kept: {type: integer, description: 'the results of linked files that are gone, which only force deletes'}
    Bodies:
      type: object
      additionalProperties: false
      description: makes the instance a bucket, whose objects above 128 KiB are files, and whose database only agents open
      properties:
        node: {type: string, description: the node that keeps the files; by default a live one that carries the node tag}
        store: {type: string, description: "an entry of the agents' setting stores, which keeps the files instead of a node"}
        size: &bucketSize {type: string, description: limits the bytes of all objects; empty for no limit, examples: [500Gi]}
        set: {type: string, description: the name that the buckets of several nodes share}
        identity: {type: string, description: 16 hexadecimal digits that tell the bucket from others of its name; the agent chooses them}
        engine: &bucketEngine {type: string, description: "only on Kubernetes: mariadb runs in an agent's pod, and is the default unless the request has a field of TiDB; tidb is a TiDB cluster, and is absent in answers"}
        expire: {$ref: '#/components/schemas/ExpiryRules'}
    ExpiryRules:
      type: array
      description: >-
        rules that delete the objects of a folder at an age since their last put. An update changes only the rules of the
        folders that it names, in all members of a set
      items:
        type: object
        required: [folder, age_ms]
        additionalProperties: false
        properties:
          folder: {type: string, description: 'ends with a slash, or is * for the whole bucket', examples: [raw/]}
          age_ms: {type: integer, minimum: 0, description: "at least 1000; in an update, 0 removes the folder's rule"}
          id: {type: string, description: the name that an S3 client has given the rule}
    CreateStorage:
      type: object
      required: [framedb_id, node_tag]
      additionalProperties: false
      properties:
        framedb_id: {$ref: '#/components/schemas/FrameDBID'}
        node_tag: &storageTag {type: string, description: "a node tag; only a bucket may have an empty one, which stands for all nodes"}
        <<: &storageSpec
          storage_size: {$ref: '#/components/schemas/StorageSize'}
          replicas: {$ref: '#/components/schemas/StorageReplicas'}
          parameters: {$ref: '#/components/schemas/StorageParameters'}
          external: {$ref: '#/components/schemas/ExternalStorage'}
          exclusive: {type: boolean, description: "no other program writes to data_table, so a row that differs from the stored object counts as corrupt"}
          backup: {$ref: '#/components/schemas/BackupPlan'}
          kubernetes: {$ref: '#/components/schemas/StoragePods'}
          copies: {type: integer, description: '3 keeps the data on three nodes of the tag, and cannot be undone; absent for one copy'}
        bodies: {$ref: '#/components/schemas/Bodies'}
        password: {$ref: '#/components/schemas/StoragePassword'}
    UpdateStorage:
      type: object
      additionalProperties: false
      description: absent fields are unchanged; parameters replace all previous ones of that kind of server, and {} removes them
      properties:
        <<: *storageSpec
        bodies: {type: object, additionalProperties: false, properties: {size: *bucketSize, expire: {$ref: '#/components/schemas/ExpiryRules'}}}
        password: {$ref: '#/components/schemas/StoragePassword'}
    MoveStorage:
      type: object
      additionalProperties: false
      properties:
        from: {type: string, description: the node whose member is replaced; required for three copies}
        to: {type: string, description: "the node that gets the new copy, which may be the same; by default a free node of the tag. Required for one copy, whose own node gives a move up"}
        single: {type: boolean, description: "takes a bucket out of its set, whose jobs and results then lack its objects"}
        force: {type: boolean, description: 'moves without two other complete copies, and gives up the writes that only this member has'}
    StorageMember:
      type: object
      required: [node, complete]
      description: one of three copies
      properties:
        node: {$ref: '#/components/schemas/NodeName'}
        address: {type: string, description: 'host:port of its database'}
        active: {type: boolean, description: only the active member takes queries}
        complete: {type: boolean, description: it runs and has all data}
        synced: {type: boolean, description: "its database is complete; a bucket's member may still lack files"}
        reason: {type: string, description: why it is not complete}
        command: {type: string, description: 'makes a new copy, if that needs a person'}
        move_to: {type: string, description: the node to which it is about to move}
    PersistentInstance:
      type: object
      required: [framedb_id, node_tag, storage_size, replicas, generation, status, create_index, modify_index]
      properties: &persistentInstance
        notes: &storageNotes {type: array, items: {type: string}, description: 'says that there is one copy, although more were requested'}
        framedb_id: {$ref: '#/components/schemas/FrameDBID'}
        node_tag: *storageTag
        <<: *storageSpec
        bodies: {$ref: '#/components/schemas/Bodies'}
        links: {type: array, items: {$ref: '#/components/schemas/Link'}}
        members: {type: array, items: {$ref: '#/components/schemas/StorageMember'}}
        move:
          type: object
          description: set while a bucket with one copy moves to another node
          required: [from, to, stage, stage_index]
          properties:
            from: {$ref: '#/components/schemas/NodeName'}
            to: {$ref: '#/components/schemas/NodeName'}
            node_tag: {type: string, description: its tag on the new node}
            single: {type: boolean, description: it leaves its set}
            stage: {enum: [copying, pausing, paused, checking, cleaning], description: 'calls wait in pausing and paused; from checking on, it is on the new node'}
            stage_index: {type: integer, description: the index at which the stage began}
            reason: {type: string, description: why the move does not advance}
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
            url: {type: string, description: 'mysql://host:port, without credentials; of several external addresses, the active one'}
            address_reason: {type: string, description: 'which of several external addresses are down, and why; for three copies, why no member takes queries'}
            complete_copies: {type: integer, description: 'of three copies, those that run and have all data'}
            forced_at: {type: string, format: date-time, description: 'the latest forced move, which may have lost writes'}
            keep_data: {type: boolean, description: 'a bucket is being removed without its folder, its bodies and its external tables'}
            store_emptied: {type: boolean, description: the removal of a bucket with three copies has deleted its files in the store}
            in_folder: {type: boolean, description: "a bucket's database lies in its folder below bodies_dir"}
            adoption: {type: string, enum: [as_is, rebuild, rebuilding], description: set from the adoption of a bucket until it is first ready}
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
    Bucket:
      type: object
      required: [framedb_id, node_tag, bodies, status]
      properties:
        <<: *persistentInstance
        bytes: {type: integer, description: the exact size of all objects; absent after a change}
        unreachable: {type: string, description: why the bucket did not tell its bytes}
        copies: {type: integer, description: 3 if FrameDB keeps three copies; 1 if one disk holds the only copy of the files or of their names; absent if a store and a database keep both}
    LinkSpec:
      type: object
      required: [folder, origin]
      additionalProperties: false
      properties: &linkSpec
        folder: {type: string, description: "the prefix of the files' keys", examples: [photos/]}
        origin: {type: string, description: "a directory's absolute path, or NAME:PREFIX for an S3 entry of the agents' setting origins", examples: [/mnt/nas/photos]}
        node: {type: string, description: "the node that has the directory; by default this agent's"}
        shared: {type: boolean, description: 'other nodes mount the directory at the same path, and read it themselves'}
        exclude: {type: array, items: {type: string}, description: shell patterns of files and directories to leave out; default those of the link that is replaced}
        no_default_excludes: {type: boolean, description: 'also shows what a NAS, Windows and macOS put among the files, such as @eaDir'}
        follow_symlinks: {type: array, items: {type: string}, description: absolute paths of directories; symbolic links that lead below them are followed}
    Link:
      type: object
      required: [folder, origin, create_index, modify_index]
      properties:
        <<: *linkSpec
        bucket: {$ref: '#/components/schemas/FrameDBID'}
        of_set: {type: boolean, description: "later members of the bucket's set get the link too"}
        has_default_excludes: {type: boolean, description: 'absent with no_default_excludes, and for a link of data format 7'}
        granted_by: {type: string, description: the development agent that has taken the origin from its own user}
        create_index: {type: integer}
        modify_index: {type: integer}
        state: {enum: [ready, scanning, unavailable], description: absent after a change}
        reason: {type: string, description: why the link is unavailable}
        scan:
          type: object
          description: the last scan of the whole link, or in the answer to a scan that scan
          required: [ended, files, bytes, added, changed, gone]
          properties:
            ended: {type: string, format: date-time}
            files: {type: integer}
            bytes: {type: integer}
            added: {type: integer}
            changed: {type: integer}
            gone: {type: integer}
            left_out:
              type: array
              items:
                type: object
                required: [reason, count, examples]
                properties:
                  reason: {enum: [hidden, excluded, system, special, symlink, being_written, invalid_name, unreadable]}
                  count: {type: integer}
                  unselected: {type: integer, description: "invalid or unreadable names that the scan's selection would not take anyway"}
                  examples: {type: array, items: {type: string}}
    CreateBucket:
      type: object
      required: [name]
      additionalProperties: false
      properties:
        name: {$ref: '#/components/schemas/FrameDBID'}
        node_tag: {type: string, description: "by default the first tag of this agent, whose node then gets the bucket; without any, a set takes all nodes"}
        engine: *bucketEngine
        node: {type: string, description: the node that keeps the files}
        store: {type: string, description: "an entry of the agents' setting stores, which keeps the files instead of a node"}
        identity: {type: string, description: creates a bucket again on the external database and the files that it had}
        each_node: {type: boolean, description: creates NAME-NODE on each live node of the tag that is not draining and has none yet}
        <<: &bucketSettings
          size: {type: string, description: 'limits the bytes of all objects; empty, 0 and none mean no limit', examples: [500Gi]}
          copies: {type: integer, description: '3 keeps all objects on three nodes of the tag, and cannot be undone; with a store, only the database'}
          external: {$ref: '#/components/schemas/ExternalStorage'}
          password: {$ref: '#/components/schemas/StoragePassword'}
          backup: {$ref: '#/components/schemas/BackupPlan'}
    UpdateBucket:
      type: object
      additionalProperties: false
      description: absent fields are unchanged
      properties:
        <<: *bucketSettings
        expire: {$ref: '#/components/schemas/ExpiryRules'}
    SeedStorageParameters: {type: object, additionalProperties: true, description: 'configuration of pd, tikv and tidb, each an object; anything else is configuration of TiDB'}
    SeedStorage:
      type: object
      required: [framedb_id, node_id, node_tag, node_selector, storage_size, replication, db_params, url, status, engine, version]
      properties:
        framedb_id: {$ref: '#/components/schemas/FrameDBID'}
        node_id: {type: string, description: "the instance's node, if it runs on only one"}
        node_tag: {$ref: '#/components/schemas/NodeTag'}
        node_selector: &seedSelector {type: object, required: [framedb], properties: {framedb: {$ref: '#/components/schemas/NodeTag'}}}
        storage_size: {$ref: '#/components/schemas/StorageSize'}
        replication: {$ref: '#/components/schemas/StorageReplicas'}
        db_params: {$ref: '#/components/schemas/StorageParameters'}
        notes: *storageNotes
        copies: {type: integer, description: absent for one copy}
        complete_copies: {type: integer, description: 'of three copies, those that run and have all data'}
        url: {type: string, description: 'mysql://host:port; on Kubernetes mysql://<framedb_id>.framedb-storage.svc.cluster.local:4000'}
        status: {$ref: '#/components/schemas/Phase'}
        reason: {type: string}
        engine: {enum: ['', tidb, mariadb, mysql, sqlite], description: the database engine; empty until the server was queried}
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
          health: {enum: [healthy, syncing, unreachable, stopped, unknown]}
          host: {type: string}
          port: {$ref: '#/components/schemas/Port'}
          sentinel_port: {$ref: '#/components/schemas/Port'}
          url: {type: string, description: 'redis://host:port/0'}
          socket: {type: string, description: 'unix socket, when it runs on the node of the agent that answers'}
        metadata: {type: object, additionalProperties: true}
        redis_config: {type: object, additionalProperties: true, description: the configured Redis parameters}
        instances:
          type: array
          items: {type: object, required: [framedb_id, node_id, role, health, host, port, sentinel_port, url], properties: {framedb_id: {$ref: '#/components/schemas/FrameDBID'}, <<: *seedMember}}
    IngestionSpec:
      type: object
      additionalProperties: false
      description: a source's ingestion settings; absent or 0 selects a default that suits most sources
      properties: &ingestionSpec
        target: {$ref: '#/components/schemas/FrameDBID'}
        sizes: {type: array, maxItems: 64, items: {type: string}, description: "sizes to store; default: those in each mapping's metadata"}
        ref_count: {type: integer, minimum: 0, maximum: 2147483648, description: initial reference count; 0 uses the mapping's metadata}
        ack: {type: string, description: 'received, master, replicated:n or durable; by default, the master and half of the members as replicas have the frame'}
        batch_frames: {type: integer, minimum: 0, maximum: 1000}
        batch_bytes: {type: integer, minimum: 0, maximum: 67108864}
        linger_ms: {type: integer, minimum: 0, maximum: 10000, description: how long a batch waits at most}
        ttl_ms: {type: integer, minimum: 0, description: time after which an unacknowledged frame expires; 0 means never}
        retention:
          type: object
          additionalProperties: false
          description: limits the source's frames in memory by deleting the oldest. In a persistent instance they expire by ttl_ms
          properties: {age_ms: {type: integer, minimum: 0}, bytes: {type: integer, minimum: 0}, frames: {type: integer, minimum: 0}}
        queue:
          type: object
          required: [kind, cluster, key]
          additionalProperties: false
          description: >-
            a Redis queue that agents read frames from: a list (LPUSH) or a stream (XADD, field `frame`). Each element is
            one image (JPEG, PNG, WebP, GIF, PNM, BMP) or one frame in `application/x-framedb-frames` format. Other elements go to the
            dead-letter list `<key>:bad`. A stream's entry is deleted once all groups have acknowledged it; a group that has
            read nothing for an hour is not waited for
          properties: {kind: {enum: [list, stream]}, cluster: {$ref: '#/components/schemas/ClusterName'}, key: {type: string, minLength: 1, maxLength: 512}, group: {type: string, maxLength: 512}}
        directory:
          type: object
          required: [node, path]
          additionalProperties: false
          description: >-
            a directory that one node's agent watches for frames; it must not hold the agent's own files. A file is read
            when its writer closes it, and DELETED once its frames are stored, unless `done` is set. A file that is rejected
            in whole or in part moves to the subdirectory `bad`. Hidden files and names of partial uploads are skipped
          properties:
            node: {$ref: '#/components/schemas/NodeName'}
            path: {type: string}
            pattern: {type: string, description: case-insensitive shell pattern for file names; default *}
            done: {type: string, description: 'where files are moved to when their frames are stored; absent DELETES them'}
            delete: {type: boolean, description: 'confirms the deletion; a new directory without `target` needs this or `done`'}
            subfolders: {type: boolean, description: also watch subdirectories}
            format: {type: string, description: '`data` stores each file unchanged as an object of `target`, under its relative path, once it has not changed for 10 s'}
        camera:
          type: object
          required: [url]
          additionalProperties: false
          description: >-
            a network camera that an agent decodes with ffmpeg. Without a token, only the unix socket and loopback may set one
          properties:
            url:
              type: string
              maxLength: 1000
              description: >-
                rtsp, rtsps, rtmp, rtmps, http or https. Responses show only `scheme://host:port/...`. A request with that
                form keeps the stored URL, and the stored login unless it has another one
            login: {type: string, writeOnly: true, description: 'user:password, unescaped'}
            node: {$ref: '#/components/schemas/NodeName'}
            ca: {type: string, description: "the camera's own certificate or its authorities, in PEM; default the system's authorities"}
            insecure: {type: boolean, description: accept any certificate}
        fps: {type: number, minimum: 0, maximum: 1000, description: "the highest rate at which the camera's frames are kept; 0 keeps all"}
        pixels: {enum: [jpeg, bgr24], description: "the format of the camera's frames; default jpeg"}
        keyframes: {type: boolean, description: "decode only the camera's keyframes"}
        on_demand: {type: boolean, description: "skip the camera's frames that no consumer waits for; they count as written and dropped"}
        rotate: {enum: [0, 90, 180, 270], description: "degrees by which the camera's pictures are turned clockwise, before they are scaled"}
        fit: {enum: [stretch, pad], description: 'pad keeps the aspect ratio, centered on black; default stretch'}
        record:
          type: object
          required: [instance]
          additionalProperties: false
          description: also stores the source's video in a persistent instance
          properties:
            instance: {$ref: '#/components/schemas/FrameDBID'}
            keep_ms: {type: integer, minimum: 0, description: the lifetime of the recording; 0 means 24 hours}
            only: {type: boolean, description: "record the camera and decode nothing, so the source gets no frames"}
            url:
              type: string
              maxLength: 1000
              description: >-
                another stream of the camera, which is recorded instead of the decoded one. It is masked like the camera's URL.
                Without a login of its own, it shares the camera's if the scheme, host and port are the same
            offset_ms: {type: integer, minimum: -4000, maximum: 4000, description: how much later than the decoded stream that one leaves the camera}
    Ingestion:
      type: object
      required: [source_id, create_index, modify_index]
      properties:
        source_id: {$ref: '#/components/schemas/SourceID'}
        <<: *ingestionSpec
        create_index: {type: integer}
        modify_index: {type: integer}
    CameraSettings:
      type: object
      additionalProperties: false
      description: IngestionSpec describes the settings. One that is left out stays as it is, and an empty one returns to its default
      properties: &cameraSettings
        url: {type: string, maxLength: 1000, description: 'the stored login stays if the scheme, host and port do; otherwise give `login` too'}
        login: {type: string, description: 'user:password, unescaped'}
        ca: {type: string}
        insecure: {type: boolean}
        node: {type: string}
        fps: {type: number, minimum: 0, maximum: 1000}
        pixels: {enum: [jpeg, bgr24], description: a new camera gets bgr24 in shared memory if its first picture shows that this fits}
        sizes: {type: array, maxItems: 8, items: {type: string}}
        keyframes: {type: boolean}
        on_demand: {type: boolean, description: true by default for a new camera}
        rotate: {enum: [0, 90, 180, 270]}
        fit: {enum: [stretch, pad]}
        record: {$ref: '#/components/schemas/FrameDBID'}
        record_keep_ms: {type: integer, minimum: 0}
        record_only: {type: boolean, description: 'true also resets how the camera is decoded, except rotate'}
        record_url: {type: string, maxLength: 1000, description: 'the stream to record, such as the main stream; the empty one also resets the offset'}
        record_offset_ms: {type: integer, minimum: -4000, maximum: 4000}
    AddCamera:
      type: object
      required: [url]
      additionalProperties: false
      properties:
        <<: *cameraSettings
        node_tag: {type: string, description: "where to map the source; default: the tag of the agent's node with the most clusters"}
        cluster: {$ref: '#/components/schemas/ClusterName'}
    Camera:
      type: object
      required: [source_id, camera, local, status]
      properties:
        source_id: {$ref: '#/components/schemas/SourceID'}
        <<: *ingestionSpec
        create_index: {type: integer}
        modify_index: {type: integer}
        cluster: {$ref: '#/components/schemas/ClusterName'}
        local: {type: boolean, description: the pixels stay in shared memory}
        status: *cameraStatus
        trouble: {type: string, description: why the camera is down or loses frames}
        notes: {type: array, items: {type: string}, description: 'what the request has decided, and why'}
    RecordedStage:
      type: object
      required: [stage, instance]
      additionalProperties: false
      properties:
        stage: {$ref: '#/components/schemas/GroupName'}
        instance: {$ref: '#/components/schemas/FrameDBID'}
        keep_ms: {type: integer, minimum: 0, description: 'the lifetime of a result; by default the current one, or 30 days'}
    Unstored:
      type: object
      required: [waiting]
      properties:
        waiting:
          type: array
          items:
            type: object
            required: [node, source_id, framedb_id, segments, bytes]
            properties:
              node: {$ref: '#/components/schemas/NodeName'}
              source_id: {$ref: '#/components/schemas/SourceID'}
              results: {type: boolean, description: they hold a stage's results instead of pictures}
              framedb_id: {type: string, description: the instance or set that they are meant for}
              segments: {type: integer}
              bytes: {type: integer}
              delayed: {type: boolean, description: the instance does not take them at once}
              stranded: {type: boolean, description: the instance was removed}
        unreachable: {type: array, items: {type: string}, description: the nodes that did not answer}
    Recording:
      type: object
      required: [source_id, ranges, gaps, bytes]
      properties:
        pending: {type: object, properties: {from: {type: string}, to: {type: string}}, description: the part of the period whose frames are not stored yet}
        source_id: {$ref: '#/components/schemas/SourceID'}
        gaps:
          type: array
          description: the parts of the period that no range covers
          items:
            type: object
            properties: &period
              from: {type: string, format: date-time}
              to: {type: string, format: date-time}
        ranges:
          type: array
          items:
            type: object
            properties:
              <<: *period
              kind: &recordingKind {enum: [video, frames, results], description: "a camera's own encoding, single frames, or a stage's results"}
              framedb_id: {$ref: '#/components/schemas/FrameDBID'}
              segments: {type: integer}
              bytes: {type: integer, description: of whole segments}
        bytes: {type: integer}
        unreachable: {type: array, description: persistent instances that did not answer, items: {$ref: '#/components/schemas/FrameDBID'}}
        segments:
          type: array
          items:
            type: object
            properties:
              <<: *period
              kind: *recordingKind
              framedb_id: {$ref: '#/components/schemas/FrameDBID'}
              key: {type: string}
              bytes: {type: integer}
              frames: {type: integer}
              codec: {type: string}
              pts: {type: integer, description: 'the timestamp of a video at from, in 1/90000 s'}
              after_loss: {type: boolean, description: frames are missing just before this segment}
              node: {type: string, description: the node that has recorded a video}
              connection: {type: string, description: names its connection to the camera}
              sequence: {type: integer, description: counts the segments of that connection}
              rotate: {enum: [0, 90, 180, 270], description: "the clockwise turn that makes a video upright; for one without that metadata, the camera's present setting"}
    Status:
      type: object
      description: clusters, storage and degraded are omitted only with ?brief
      required: [node, version, driver, socket, socket_dir, leader, index, started_at, deployment, members, sources, mappings]
      properties:
        node: {$ref: '#/components/schemas/NodeName'}
        version: {type: string}
        driver: {type: string}
        socket: {type: string}
        ca: {type: string, description: 'certificates in PEM format that verify Redis and Sentinel'}
        socket_dir: {type: string}
        leader: {type: string, description: empty while there is none}
        index: {type: integer}
        started_at: {type: string, format: date-time}
        shared_tags: {type: array, items: {$ref: '#/components/schemas/NodeTag'}, description: 'node tags on which several clusters are in use; they have no socket of their own'}
        stores: {type: array, items: {type: string}, description: "the names in the agent's setting stores"}
        deployment: {type: string, description: "the deployment's ID, assigned at bootstrap. If it is sent as X-Framedb-Deployment, agents of other deployments reject the request (421)"}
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
              data_format: {type: integer, description: the newest data format that the agent knows; absent if the responding agent cannot tell}
              draining: {type: boolean, description: The node takes no further work.}
              cordoned: {type: boolean, description: as in Node}
              ephemeral: {type: boolean, description: as in Node}
              control_plane: {type: boolean, description: as in Node}
              deleted: {type: boolean, description: as in Node}
              owned: {type: integer, description: the number of clusters and persistent instances that the agent owns}
              disk_free: {type: integer, description: "about how many bytes are free on the disk of the node's buckets; absent if that is unknown"}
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
        user: {type: string, description: the database user of a persistent instance}
        database: {type: string, description: the database user of a persistent instance}
    BackupName: {type: string, description: "default: derived from the current time", pattern: '^[a-z0-9]([-a-z0-9_.]{0,98}[a-z0-9])?$'}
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
        directory: {type: string, description: "a path on the agent's machine; endpoint and bucket are then empty"}
    Backup:
      type: object
      required: [name, framedb_id, objects, bytes]
      properties: &backupFields
        name: {$ref: '#/components/schemas/BackupName'}
        framedb_id: {$ref: '#/components/schemas/FrameDBID'}
        identity: {type: string, description: 'that of the persistent instance, if the backup records one'}
        foreign: {type: boolean, description: 'the present instance of this name has another identity, so its schedule never deletes this backup'}
        node: {type: string, description: 'with `all_nodes`, the node that has the backup, if the answering agent lacks it'}
        instant: {type: string, format: date-time, description: the scheduled time of the backup}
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
      description: one response line; the form of result depends on the operation
      properties:
        progress: &workProgress
          type: object
          required: [name, objects, bytes, total_objects, total_bytes, moved]
          properties:
            name: {$ref: '#/components/schemas/BackupName'}
            objects: {type: integer}
            bytes: {type: integer}
            total_objects: {type: integer, description: "an estimate if objects change meanwhile, like total_bytes"}
            total_bytes: {type: integer}
            moved: {type: integer, description: bytes that went to or came from S3}
        result:
          type: object
          properties:
            <<: *backupFields
            sent: {type: integer, description: bytes uploaded to S3; the rest was already stored}
            gone: {type: integer, description: objects that were deleted meanwhile}
            same: {type: integer, description: existing objects that already match the backup}
            kept: {type: integer, description: existing objects that differ and were kept}
            first_kept: {type: array, items: {type: string}}
            expired: {type: integer, description: objects skipped because they have expired}
            lost: {type: integer, description: 'of a restore: how many objects are damaged or were refused; all others are restored'}
            first_lost: *leftOut
            damaged: {type: [integer, string], description: 'of a verification: how many objects cannot be restored'}
            first_damaged: *leftOut
        failure: {type: object, additionalProperties: true, description: the standard failure object}
    BucketCheckLine:
      type: object
      properties:
        progress: *workProgress
        result:
          type: array
          items:
            type: object
            required: [bucket, objects, bytes, mended, damaged, unchecked, strays, stray_bytes, correction]
            description: each list names the first 100 of its kind
            properties:
              bucket: {$ref: '#/components/schemas/FrameDBID'}
              objects: {type: integer, description: the intact objects}
              bytes: {type: integer, description: of the intact objects}
              quick: {type: boolean, description: the check has only looked whether each file is there}
              node: {type: string, description: 'the member that was checked, of three copies'}
              replaced: {type: integer, description: "that member's bad or missing files, which it copies from another"}
              mended: {type: integer, description: intact objects that had been marked as damaged}
              damaged: {type: integer}
              first_damaged: *leftOut
              unchecked: {type: integer, description: objects whose disk or store did not answer}
              first_unchecked: *leftOut
              strays: {type: integer, description: files that belong to no object or upload; they are kept}
              stray_bytes: {type: integer}
              first_strays: {type: array, items: {type: string}}
              strays_unchecked: {type: string, description: why strays were not looked for}
              records: {type: integer, description: 'files whose record was missing or damaged, and has been written again'}
              records_unwritten: {type: string, description: why such a record could not be written}
              correction: {type: integer, description: what was added to the bucket's count of bytes}
              incomplete: {type: string, description: why the check ended early or did not begin}
        failure: {type: object, additionalProperties: true, description: the standard failure object}
    WarmLine:
      type: object
      properties:
        progress: *workProgress
        result:
          type: array
          items:
            type: object
            required: [node, objects, bytes, fetched_bytes, small, missing]
            properties:
              node: {type: string}
              objects: {type: integer, description: 'the objects that the node has now, in its cache or as its own files'}
              bytes: {type: integer, description: of those objects}
              fetched_bytes: {type: integer, description: what this request has brought to the node}
              small: {type: integer, description: 'objects of up to 128 KiB, which no cache keeps'}
              missing: {type: integer, description: larger objects that the node lacks}
              first_missing: *leftOut
              incomplete: {type: string, description: why the node has stopped early or has not begun}
        failure: {type: object, additionalProperties: true, description: the standard failure object}
    HealthReport: {type: object, required: [status], properties: {status: {enum: [ok, ready]}}}
