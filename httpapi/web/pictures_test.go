package web

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
)

func TestPicturesWithoutAnEncoderConvertNothing(t *testing.T) {
	for _, test := range []struct {
		query, format string
		want          error
	}{
		{"?format=jpeg", "bgr24", wire.ErrConflict},
		{"?format=jpeg", "jpeg", nil},
		{"", "bgr24", nil}, // Accept is only a preference
	} {
		c, _ := gin.CreateTestContext(httptest.NewRecorder())
		c.Request = httptest.NewRequest(http.MethodGet, "/"+test.query, nil)
		c.Request.Header.Set("Accept", "image/jpeg")
		pictures, err := PicturesFor(c, nil)
		if err != nil {
			t.Fatal(err)
		}

		frame := wire.ConsumedFrame{Format: test.format}
		data, err := pictures.Convert(&frame, []byte("abc"))
		pictures.Close()

		if !errors.Is(err, test.want) {
			t.Errorf("%+v: got %v, want %v", test, err, test.want)
		}
		if err == nil && (string(data) != "abc" || frame.Format != test.format) {
			t.Errorf("%+v: got %q as %s, want the stored frame", test, data, frame.Format)
		}
	}
}
