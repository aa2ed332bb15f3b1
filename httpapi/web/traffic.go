package web

import (
	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web/traffic"
)

// seriesKey is the context key of the series in which a request counts.
const seriesKey = "series"

// Counted makes the route's requests count as an operation on the instance in their path.
func (r Route) Counted(operation traffic.Operation) Route {
	r.operation = operation
	return r
}

// chooseSeries returns the series of a request, and records it for the handler. It returns nil unless the route is counted.
func (s *Server) chooseSeries(c *gin.Context, operation traffic.Operation) *traffic.Series {
	if operation == "" {
		return nil
	}
	if operation == traffic.Put && c.Request.Header[wire.HeaderCopySource] != nil {
		operation = traffic.Copy
	}

	series := s.cfg.Traffic.Series(wire.FrameDBID(c.Param("framedb_id")), traffic.REST, operation)
	c.Set(seriesKey, series)
	return series
}

// SeriesOf returns the series in which a request counts, or nil.
func SeriesOf(c *gin.Context) *traffic.Series {
	value, _ := c.Get(seriesKey)
	series, _ := value.(*traffic.Series)
	return series
}

// CountIn makes the upload add its bytes to a series.
func (u *upload) CountIn(series *traffic.Series) *upload {
	u.series = series
	return u
}

// CountIn makes the sender add its bytes to a series.
func (s *sender) CountIn(series *traffic.Series) *sender {
	s.series = series
	return s
}
