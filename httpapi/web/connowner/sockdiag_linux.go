package connowner

import (
	"encoding/binary"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"
)

// socketID is the kernel's inet_diag_sockid. Its ports and addresses are big endian.
type socketID struct {
	SourcePort, DestinationPort [2]byte
	Source, Destination         [16]byte
	Interface                   uint32
	Cookie                      [2]uint32
}

// diagRequest is a netlink header and the kernel's inet_diag_req_v2.
type diagRequest struct {
	Header                          unix.NlMsghdr
	Family, Protocol, Extensions, _ uint8
	States                          uint32
	ID                              socketID
}

// diagResponse is a netlink header and the kernel's inet_diag_msg.
type diagResponse struct {
	Header                            unix.NlMsghdr
	Family, State, Timer, Retransmits uint8
	ID                                socketID
	Expires, ReadQueue, WriteQueue    uint32
	UID, Inode                        uint32
}

// askSockDiag looks up the client's socket in the kernel's hash table; see sock_diag(7).
func (e ends) askSockDiag() (uid uint32, err error) {
	request := e.diagRequest()
	response, err := exchange(request)
	if err != nil {
		return 0, err
	}

	// If the connection is gone, the kernel returns a socket that listens on the client's port.
	if response.Inode == 0 || response.ID.DestinationPort != request.ID.DestinationPort {
		return 0, ErrNoOwner
	}
	return response.UID, nil
}

func (e ends) diagRequest() diagRequest {
	const all = ^uint32(0)

	request := diagRequest{Family: unix.AF_INET6, Protocol: unix.IPPROTO_TCP, States: all}
	request.Header = unix.NlMsghdr{Len: uint32(unsafe.Sizeof(request)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}
	if e.client.Addr().Is4() {
		request.Family = unix.AF_INET
	}

	request.ID.Cookie = [2]uint32{all, all} // INET_DIAG_NOCOOKIE
	binary.BigEndian.PutUint16(request.ID.SourcePort[:], e.client.Port())
	binary.BigEndian.PutUint16(request.ID.DestinationPort[:], e.server.Port())
	copy(request.ID.Source[:], e.client.Addr().AsSlice())
	copy(request.ID.Destination[:], e.server.Addr().AsSlice())
	return request
}

// diag is the netlink socket of all lookups. Opening one costs more than a lookup.
var diag struct {
	sync.Mutex
	fd     int
	isOpen bool
}

// exchange closes the socket after a failure, so that no later request gets this one's response.
func exchange(request diagRequest) (response diagResponse, err error) {
	diag.Lock()
	defer diag.Unlock()

	if !diag.isOpen {
		if diag.fd, err = unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_SOCK_DIAG); err != nil {
			return response, err
		}
	}

	response, err = exchangeOn(diag.fd, request)
	if diag.isOpen = err == nil; !diag.isOpen {
		unix.Close(diag.fd)
	}
	return response, err
}

// exchangeOn never blocks, because the kernel queues its response before the write returns.
func exchangeOn(fd int, request diagRequest) (response diagResponse, err error) {
	if _, err := unix.Write(fd, bytesOf(&request)); err != nil {
		return response, err
	}

	// The kernel drops the attributes that follow the response in its datagram.
	n, err := unix.Read(fd, bytesOf(&response))
	if err != nil {
		return response, err
	}
	if n < len(bytesOf(&response)) || response.Header.Type != unix.SOCK_DIAG_BY_FAMILY {
		return response, ErrNoOwner
	}
	return response, nil
}

// bytesOf returns the memory of a kernel's struct. encoding/binary would cost as much as the lookup.
func bytesOf[T diagRequest | diagResponse](message *T) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(message)), unsafe.Sizeof(*message))
}
